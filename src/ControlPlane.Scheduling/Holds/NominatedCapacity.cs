using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>What a nominated pod or task has allocated on a known node, and its victims may still occupy.</summary>
/// <param name="isReserving">See <see cref="ScheduledPod.IsReserving"/>. Others ignore the reservation.</param>
internal readonly struct NominatedCapacity(
    ClusterState state, PodClass size, QueueNode? queue, string nodeName, bool isReserving = false)
{
    /// <summary>Whether a pod or an offer is about to free capacity on the node, or under an exceeded limit.</summary>
    public bool IsBeingFreed
    {
        get
        {
            if (state.PodsOn(nodeName).Any(pod => pod.IsTerminating)) return true;
            if (state.Offers.On(nodeName).Any(offer => offer.End is not null)) return true;
            if (OverLimit is not { } limited) return false;
            var terminating = state.Terminating.Where(pod => limited.Contains(pod.Queue.Node));
            return !terminating.All(state.IsStranded)
                || state.Offers.Ended.Select(state.Offers.QueueOf).Any(limited.Contains);
        }
    }

    /// <summary>The reserving pods on the node that it ignores.</summary>
    public List<ScheduledPod> Ignored =>
        isReserving || state.Reserving.Count == 0 ? [] : [.. state.PodsOn(nodeName).Where(pod => pod.IsReserving)];

    /// <summary>The highest queue that is over its limit, or null.</summary>
    public QueueNode? OverLimit
    {
        get
        {
            var tree = state.Queues.Tree;
            var limited = queue is null ? null : tree.FindOverLimit(queue, size.Requests);
            if (limited is null || isReserving) return limited;
            var trial = new Trial(state);
            foreach (var pod in state.Reserving) trial.Uncharge(pod);
            limited = tree.FindOverLimit(queue!, size.Requests);
            trial.Discard();
            return limited;
        }
    }

    /// <summary>Checks whether the capacity is free now.</summary>
    /// <returns>Its GPUs, which can change, because the victims may have freed others than expected.</returns>
    public GpuSet Check(GpuSet gpus, out bool isFree)
    {
        var nodes = state.Nodes;
        var row = nodes.RowOf(nodeName);
        var trial = new Trial(state);
        foreach (var pod in Ignored) trial.Deallocate(pod, row);
        gpus = nodes.ReassignGpus(row, size.Requests, gpus);
        isFree = !size.IsOvercommitted(nodes, row) && OverLimit is null;
        trial.Discard();
        return gpus;
    }
}
