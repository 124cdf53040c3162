namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>The equal queues <c>a</c> and <c>b</c> compete for the GPUs of one node, with pods of one minute.</summary>
public sealed class TurnMessageTests
{
    private static readonly App A = BacklogCluster.JobOf("a", "a", gpus: 1);
    private static readonly App B = BacklogCluster.JobOf("b", "b", gpus: 1);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_writes_of_a_turn_do_not_grow_with_the_backlog(bool hasGangs)
    {
        var writeCount = await CountWritesAsync(backlogCount: 45, hasGangs);
        Assert.Equal(writeCount, await CountWritesAsync(backlogCount: 70, hasGangs));
    }

    [Fact]
    public async Task Both_queues_report_the_same_whichever_has_its_turn()
    {
        using var cluster = NewCluster(gpus: 1);
        cluster.Add(A, 5);
        cluster.Add(B, 5);
        await cluster.StepAsync();
        var writeCount = WriteCountOf(cluster);
        for (var turn = 0; turn < 4; turn++) await FinishPodAsync(cluster);
        Assert.Equal(writeCount, WriteCountOf(cluster));
        var messages = cluster.Pods.Where(pod => !pod.IsBound).Select(SteppedCluster.MessageOf).Distinct();
        Assert.Contains("It waits for its turn", Assert.Single(messages));
    }

    [Fact]
    public async Task A_pod_gets_its_own_reason_when_it_reaches_the_front_of_a_backlog()
    {
        using var cluster = NewCluster(gpus: 1);
        cluster.Add(A, 27);
        await cluster.StepAsync();
        Assert.Contains("At least 25 such pods", SteppedCluster.MessageOf(cluster.Pending("a")[^1]));
        cluster.ChangeLeader();
        await FinishPodAsync(cluster);
        Assert.Contains("Raise its priority", SteppedCluster.MessageOf(cluster.Pending("a")[^1]));
    }

    [Fact]
    public async Task No_turn_is_promised_while_services_hold_the_capacity()
    {
        using var cluster = NewCluster(gpus: 1);
        cluster.Add(new("service", "a", Gpus: 1), node: "n");
        cluster.Add(B);
        await cluster.StepAsync();
        var message = SteppedCluster.MessageOf(Assert.Single(cluster.Pending("b")));
        Assert.Contains("would exceed its fair share", message);
        Assert.DoesNotContain("turn", message);
    }

    private static SteppedCluster NewCluster(int gpus)
    {
        var cluster = new SteppedCluster();
        cluster.AddNode("n", gpus: gpus);
        cluster.AddQueue("a");
        cluster.AddQueue("b");
        return cluster;
    }

    // Gangs reserve in turn, so the reservation and its holder come and go too.
    private static async Task<int> CountWritesAsync(int backlogCount, bool hasGangs)
    {
        using var cluster = NewCluster(gpus: hasGangs ? 2 : 1);
        cluster.Add(A, backlogCount);
        for (var number = 0; number < backlogCount; number++)
        {
            if (hasGangs) cluster.AddGang(B with { Name = $"gang{number:d3}" }, 2);
            else cluster.Add(B);
        }

        await cluster.StepAsync();
        var before = WriteCountOf(cluster);
        for (var turn = 0; turn < 8; turn++) await FinishPodAsync(cluster);
        return WriteCountOf(cluster) - before;
    }

    private static Task FinishPodAsync(SteppedCluster cluster)
    {
        cluster.Time.Advance(TimeSpan.FromMinutes(1));
        cluster.Remove(cluster.Pods.First(pod => pod.IsBound));
        return cluster.SettleAsync();
    }

    private static int WriteCountOf(SteppedCluster cluster) =>
        cluster.Api.AttemptedWrites.Count(write => write.StartsWith("patch status of pods", StringComparison.Ordinal));
}
