using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>
/// The pods that a reservation must not wait for, because its nodes could stay idle for good. Valid until the state
/// changes.
/// </summary>
/// <param name="outlastedAt">See <see cref="StallRecord.OutlastedAt"/>.</param>
internal sealed class LastingPods(ClusterState state, bool isForGang, long? outlastedAt)
{
    private readonly Dictionary<(int Row, int Resource), long> _onNode = [];
    private readonly Dictionary<(QueueNode Queue, int Resource), double> _underLimit = [];

    /// <summary>Returns how much of a node's resource will not become free.</summary>
    public long On(int row, int resource)
    {
        if (_onNode.TryGetValue((row, resource), out var known)) return known;
        return _onNode[(row, resource)] = PodsOn(row).Sum(pod => NodeTable.AmountOf(pod.Class.Requests, resource));
    }

    /// <summary>Returns those on a node, with their GPUs.</summary>
    public IEnumerable<(PodClass Class, GpuSet Gpus)> PodsOn(int row) =>
        state.PodsOn(state.Nodes.AttributesOf(row)!.Name)
            .Where(pod => pod.Phase == SchedulingPhase.Nominated || Includes(pod))
            .Select(pod => (pod.Class, pod.Gpus));

    /// <summary>Returns how much of a queue's limit will not become free.</summary>
    public double Under(QueueNode limited, int resource)
    {
        if (_underLimit.TryGetValue((limited, resource), out var known)) return known;
        return _underLimit[(limited, resource)] = state.Queues.All.Where(queue => limited.Contains(queue.Node))
            .SelectMany(queue => queue.Assigned).Where(Includes)
            .Sum(pod => (double)NodeTable.AmountOf((pod.Class.Regular ?? pod.Class).Requests, resource));
    }

    // Only a gang waits for services to move, and only until its first stall.
    private bool Includes(ScheduledPod pod)
    {
        // Termination can be endless too: a grace period has no upper bound, and a pod on a lost node never exits.
        if (pod.AssignedAt <= outlastedAt) return true;
        if (pod.IsTerminating) return false;
        if (!pod.IsService) return false;
        if (!isForGang || outlastedAt is not null) return true;
        return pod.Pod.As<Pod>().Metadata.ControllerRef?.Kind == "DaemonSet";
    }
}
