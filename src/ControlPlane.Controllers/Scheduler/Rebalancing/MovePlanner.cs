using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Placement.Kernels;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Rebalancing;

/// <summary>A replica that shares its node, although another node has at least two fewer.</summary>
/// <param name="Obstacle">Why it cannot move, with the remedy. Null if it can.</param>
internal sealed record Move(Pod Pod, string Target, string? Obstacle);

/// <summary>Chooses the replica of a workload to move. Changes nothing.</summary>
/// <param name="now">The uptime.</param>
internal sealed class MovePlanner(ClusterState state, NodeStability stability, TimeSpan now)
{
    /// <summary>Returns a measure of how much the replicas share nodes. Each useful move lowers it.</summary>
    public static long CrowdingOf(IEnumerable<ScheduledPod> replicas) =>
        replicas.CountBy(pod => pod.NodeName!).Sum(node => (long)node.Value * node.Value);

    /// <param name="replicas">All pods of one owner, which are bound and ready.</param>
    /// <returns>Null if they are as spread as their own rules and the settled nodes allow.</returns>
    public Move? Plan(IReadOnlyList<ScheduledPod> replicas)
    {
        var counts = replicas.CountBy(pod => pod.NodeName!).ToDictionary();
        var chosen = replicas.Where(pod => !ReplicaMove.IsOptedOut(pod.Pod.As<Pod>().Metadata))
            .MaxBy(pod => (counts[pod.NodeName!], pod.AssignedAt));
        if (chosen is not { Queue.Node: { } queue, Class.IsRevocable: false }) return null;
        var view = chosen.Pod.As<Pod>();
        // Without its volumes, so that a claim is reported as the obstacle instead of hiding the other nodes.
        var wanted = state.ClassOf(view with { Spec = view.Spec with { NodeName = null, Volumes = [] } });
        var nodes = state.Nodes;
        var better = Enumerable.Range(0, nodes.RowCount).Where(IsBetter).ToList();
        if (better.Count == 0) return null;
        var row = state.Preview(wanted);
        if (row == BestFit.None || !IsBetter(row))
        {
            var fitting = better.FindIndex(one => wanted.FitsOn(nodes, one));
            if (fitting < 0)
            {
                return new(view, NameOf(better[0]), "that node lacks the capacity; free some, or add a node");
            }

            // Its own preferences decide against the better nodes, or an unsettled node would get it.
            if (row == BestFit.None || !stability.IsFlapping(NameOf(row), now)) return null;
            var obstacle = $"its replacement would go to {NameOf(row)}, which keeps failing; cordon that node";
            return new(view, NameOf(better[fitting]), obstacle);
        }

        if (state.Queues.Tree.FindExceededLimit(queue, wanted.Requests) is var (limited, _))
        {
            return new(view, NameOf(row), $"one more pod would exceed the limit of queue \"{limited.Name}\"; raise it");
        }

        return new(view, NameOf(row), ObstacleOf(view));

        string NameOf(int one) => nodes.AttributesOf(one)!.Name;

        bool IsBetter(int one) => wanted.IsAdmittedBy(nodes, one)
            && counts.GetValueOrDefault(NameOf(one)) + 1 < counts[chosen.NodeName!]
            && stability.IsSettled(NameOf(one), now);
    }

    private string? ObstacleOf(Pod pod)
    {
        if (pod.Metadata.ControllerRef?.Kind != "ReplicaSet" || !Singletons.IsStateless(KindJson.ToDocument(pod)))
        {
            return "only stateless pods of a Deployment that may surge are moved; move its volume, or delete the pod";
        }

        if (pod.Spec.Volumes.FirstOrDefault(volume => volume.EmptyDir is { Medium: not "Memory" }) is { } scratch)
        {
            return $"a move would lose the files of its emptyDir \"{scratch.Name}\"; delete the pod to move it";
        }

        var budget = state.Budgets.Of(pod).FirstOrDefault(one => one.Status.DisruptionsAllowed <= 0);
        return budget is null ? null : $"disruption budget \"{budget.Metadata.Name}\" allows no disruption; relax it";
    }
}
