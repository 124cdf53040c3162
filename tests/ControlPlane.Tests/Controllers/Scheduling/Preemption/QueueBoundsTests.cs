namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>The writes that could get around a queue's limit or maximum, with and without the feature.</summary>
[Trait("FeatureOff", "queue-bounds"), Trait("FeatureOn", "queue-bounds")]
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
    [InlineData(false, "Never", 86_400)]
    [InlineData(true, "Never", 600)]
    [InlineData(true, "Always", 86_400)]
    public async Task A_deletion_gives_batch_work_at_most_ten_minutes(bool isEnabled, string policy, long seconds)
    {
        if (isEnabled) _cluster.Enable("queue-bounds");
        _cluster.Add(new("task", "team") { More = $"'restartPolicy':'{policy}'" }, node: "n");
        _cluster.Api.Delete(SteppedCluster.KeyOf(_cluster.Pods[0]), new(GracePeriodSeconds: 86_400));
        await _cluster.StepAsync();
        Assert.Equal(seconds, _cluster.Pods[0].Metadata.DeletionGracePeriodSeconds);
    }
}
