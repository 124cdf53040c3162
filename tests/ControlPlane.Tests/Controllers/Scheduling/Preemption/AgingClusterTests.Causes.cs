using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// What the scheduler publishes about the pods that wait.
public sealed partial class AgingClusterTests
{
    private const string OnePerHost =
        "'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':"
        + "[{'topologyKey':'host','labelSelector':{'matchLabels':{'app':'ranks'}}}]}}";

    [Fact]
    public async Task A_gang_of_more_pods_than_nodes_can_never_start_until_a_node_is_added()
    {
        using var cluster = WithLimits(new SteppedCluster(), "", nodeCount: 3);
        var rank = new App("ranks", "q0", Gpus: 1) { More = $"'restartPolicy':'Never',{OnePerHost}", IsGang = true };
        cluster.Api.Create(PodGroup.Resource, Given.Parse(
            "{'metadata':{'name':'ranks','namespace':'q0'},'spec':{'schedulingPolicy':{'gang':{'minCount':4}}}}"));
        cluster.Add(rank);
        await cluster.StepAsync();
        cluster.Add(rank, 3);
        await cluster.StepAsync();

        Assert.All(cluster.Pending("ranks"), pod =>
        {
            Assert.Contains("not enough capacity. It can never start on the current", SteppedCluster.MessageOf(pod));
            Assert.Equal(WaitCause.GangTooLarge, WaitCauses.Of(pod));
            Assert.False(PodWait.Of(pod).IsQueued);
        });

        cluster.AddNode("n3", gpus: 1);
        await cluster.StepAsync();
        Assert.Equal(4, cluster.Running("ranks").Count(pod => WaitCauses.Of(pod) is null));
    }

    [Fact]
    public async Task The_line_starts_with_the_holder_and_leaves_out_what_can_never_start()
    {
        using var cluster = WithLimits(new SteppedCluster(), "'limit':{'cpu':'20'}", nodeCount: 2);
        cluster.Add(BacklogCluster.JobOf("busy", "q0", NodeGpus), node: "n0");
        cluster.Add(BacklogCluster.JobOf("huge", "q0", gpus: 1) with { Cpu = 21, IsOwned = true });
        cluster.Time.Advance(TimeSpan.FromSeconds(1));
        cluster.AddGang(BacklogCluster.JobOf("ranks", "q0", NodeGpus) with { IsOwned = true }, 2);
        await cluster.StepAsync();
        cluster.Add(BacklogCluster.JobOf("sweep", "q0", gpus: 1) with { IsOwned = true }, 3);
        await cluster.StepAsync();
        cluster.WriteQueueStatuses();

        var queue = cluster.Api.Find(new(Queue.Resource, null, "q0"))!.ToDocument();
        Assert.Equal(["ranks", "sweep"], queue.Texts("status", "line"));
        string[] jobs = ["sweep", "ranks"];
        Assert.Equal(["ranks", "sweep"], new QueueLine(queue).Order(jobs, cluster.Pending, _ => "", _ => null));
    }

    [Fact]
    public async Task A_gang_that_only_running_pods_exclude_is_queued()
    {
        using var cluster = WithLimits(new SteppedCluster(), "", nodeCount: 2);
        cluster.Add(BacklogCluster.JobOf("ranks", "q0", gpus: 1), node: "n0");
        cluster.AddGang(new("next", "q0", Gpus: NodeGpus) { More = $"'restartPolicy':'Never',{OnePerHost}" }, 2);
        await cluster.StepAsync();
        Assert.All(cluster.Pending("next"), pod => Assert.Equal(WaitCause.GangCapacity, WaitCauses.Of(pod)));
    }

    [Theory]
    [InlineData(1, 3, "ExceedsQueueLimit")]
    [InlineData(3, 1, "ExceedsQueueLimit")]
    [InlineData(1, 2, "QueueLimit")]
    [InlineData(2, 1, "QueueLimit")]
    public async Task Only_what_exceeds_a_limit_by_itself_can_never_start(int size, int gpus, string cause)
    {
        using var cluster = WithLimits(new SteppedCluster(), "'limit':{'nvidia.com/gpu':'2'}", nodeCount: 1);
        cluster.Add(BacklogCluster.JobOf("first", "q0", gpus: 1), node: "n0");
        cluster.AddGang(BacklogCluster.JobOf("next", "q0", gpus), size);
        await cluster.StepAsync();
        Assert.Equal(cause, $"{WaitCauses.Of(cluster.Pending("next")[0])}");
    }
}
