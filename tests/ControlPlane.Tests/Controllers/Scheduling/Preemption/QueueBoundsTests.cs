namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>The writes that could get around a queue's limit or maximum.</summary>
public sealed class QueueBoundsTests : IDisposable
{
    private readonly SteppedCluster _cluster = new();

    public QueueBoundsTests()
    {
        _cluster.AddQueue("team", "'runTime':{'max':'20s'},'limit':{'cpu':'2'}");
        _cluster.AddNode("n");
    }

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("Never", 600)]
    [InlineData("Always", 86_400)]
    public async Task A_deletion_gives_batch_work_at_most_ten_minutes(string policy, long seconds)
    {
        _cluster.Add(new("task", "team") { More = $"'restartPolicy':'{policy}'" }, node: "n");
        _cluster.Api.Delete(SteppedCluster.KeyOf(_cluster.Pods[0]), new(GracePeriodSeconds: 86_400));
        await _cluster.StepAsync();
        Assert.Equal(seconds, _cluster.Pods[0].Metadata.DeletionGracePeriodSeconds);
    }

    [Fact]
    public async Task Another_scheduler_binds_only_within_the_limit()
    {
        _cluster.Add(new("notebook", "team") { More = "'schedulerName':'other'" }, 3);
        var rejections = new List<string>();
        foreach (var pod in _cluster.Pods)
        {
            var binding = new PodBinding("team", pod.Metadata.Name, pod.Metadata.Uid, "n");
            var outcomes = await _cluster.Api.BindAsync([binding], TestContext.Current.CancellationToken);
            if (outcomes[0] is { } rejection) rejections.Add(rejection.Message);
        }

        Assert.Equal((2, 1), (_cluster.Running("notebook").Count, rejections.Count));
        Assert.All(rejections, message => Assert.Contains("has a limit of cpu: 2. It uses 2", message));
    }
}
