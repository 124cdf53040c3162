using ControlPlane.Controllers.Planning;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// `plan`, the drain preview and the search for a failing pod, beside a reservation.
public sealed partial class AgingClusterTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(60, "n1")]
    [InlineData(9000, null)]
    public async Task A_plan_respects_the_reservation_and_its_backfill(int seconds, string? node)
    {
        using var cluster = await ReservedPoolAsync();
        cluster.Add(Limited("small", "q0", gpus: 1, seconds));
        var planned = cluster.Plan().Single(pod => pod.Pod.Name == "small-001");
        await cluster.StepAsync();

        var small = cluster.Pods.Single(pod => pod.Metadata.Name == "small-001");
        Assert.Equal((node, node), (planned.NodeName, small.Spec.NodeName));
        Assert.Equal(SteppedCluster.MessageOf(small), planned.Reason);
    }

    [Fact]
    public async Task A_drain_preview_lets_a_replica_use_reserved_capacity()
    {
        using var cluster = WithLimits(new SteppedCluster(), "", nodeCount: 2);
        cluster.AddNode("old");
        cluster.Add(new("web", "q0", Gpus: 0, Cpu: 4) { IsOwned = true }, node: "old");
        cluster.Add(Limited("busy", "q0", gpus: 1, seconds: 3600) with { Cpu = 30 }, node: "n0");
        cluster.AddGang(Limited("large", "q0", NodeGpus, seconds: 60) with { Cpu = 30 }, 2);
        await cluster.StepAsync();
        cluster.WriteQueueStatuses();

        var plan = await DrainPlanner.PlanAsync(cluster.Api, "old", cluster.Time.GetUtcNow(), Stop);
        cluster.Drain("old");
        await cluster.StepAsync();
        Assert.Equal(("n1", "n1"), (Assert.Single(plan).NodeName, Assert.Single(cluster.Running("web")).Spec.NodeName));
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public async Task A_drain_preview_restarts_a_whole_gang(int nodeCount, bool fits)
    {
        using var cluster = WithLimits(new SteppedCluster(), "", nodeCount);
        cluster.AddGang(Rank with { IsOwned = true }, 2, isWhole: true);
        await cluster.SettleAsync();

        var node = cluster.Running("rank")[0].Spec.NodeName!;
        var plan = await DrainPlanner.PlanAsync(cluster.Api, node, cluster.Time.GetUtcNow(), Stop);
        Assert.Equal(fits, Assert.Single(plan).NodeName is not null);
    }

    [Fact]
    public async Task A_pod_that_makes_only_backfill_throw_is_found()
    {
        using var cluster = await ReservedPoolAsync();
        cluster.Add(Limited("small", "q0", gpus: 1, seconds: 60));
        var objects = cluster.Objects().OrderBy(item => item.Name == "small-001").ToList();

        var culprits = new FailureSearch(NewState, cluster.Time.GetUtcNow()).FindCulprits(objects, Stop);
        Assert.Equal("small-001", Assert.Single(culprits).Name);

        static ClusterState NewState()
        {
            ClusterState? state = null;
            return state = new() { OnCandidate = Throw };

            // Backfill lifts the reservation for its round.
            void Throw(ScheduledPod pod)
            {
                var isBackfill = state!.History.ReservedSince != default && state.Reserving.Count == 0;
                if (isBackfill && pod.Pod.Name == "small-001") throw new OverflowException("planted");
            }
        }
    }

    // One of two nodes is busy for an hour, and a gang reserves both.
    private static async Task<SteppedCluster> ReservedPoolAsync()
    {
        var cluster = WithLimits(new SteppedCluster(), "", nodeCount: 2);
        cluster.Add(Limited("busy", "q0", NodeGpus, seconds: 3600), node: "n0");
        cluster.AddGang(Limited("large", "q0", NodeGpus, seconds: 60), 2);
        await cluster.StepAsync();
        cluster.WriteQueueStatuses();
        return cluster;
    }
}
