using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>Measures the current reservation, and what it means for its queue and for other pods.</summary>
internal static class ReservedCapacity
{
    /// <summary>Returns what is reserved and for which queue. Null if nothing is, or that queue is gone.</summary>
    public static Reservation? TotalIn(ClusterState state) =>
        state.Reserving.FirstOrDefault()?.Queue.Node is { } queue
            ? new Reservation(queue, ScheduledPod.RequestsOf(state.Reserving)) : null;

    /// <summary>Returns the one pod that stands for the reservation in a queue's line, or none.</summary>
    public static IEnumerable<ScheduledPod> LeaderIn(ClusterState state, PodQueue queue) =>
        state.Reserving.Take(1).Where(pod => pod.Queue == queue);

    /// <summary>Returns the dominant share of what a queue holds, without a reservation.</summary>
    public static double ShareWithout(ClusterState state, QueueNode queue)
    {
        var usage = state.Queues.Tree.UsageOf(queue);
        if (queue.Contains(state.Reserving.FirstOrDefault()?.Queue.Node))
        {
            foreach (var (resource, amount) in state.Reserving.SelectMany(pod => pod.Class.Requests))
            {
                usage[resource] = usage.GetValueOrDefault(resource) - amount;
            }
        }

        return state.Queues.Tree.DominantShareOf(usage);
    }

    /// <summary>Credits the holder's queue for what other pods still run on. It pays for what it keeps idle.</summary>
    /// <param name="weight">The weight in the average of the time since the last sample.</param>
    public static void RefundUncollected(ClusterState state, double weight)
    {
        if (state.Reserving.FirstOrDefault()?.Queue.Node is not { } queue) return;
        foreach (var (resource, amount) in UncollectedIn(state))
        {
            state.Queues.Tree.Past.Refund(queue, resource, (double)amount * weight);
        }
    }

    /// <summary>
    /// Returns what the reservation lacks on its nodes and under limits, as a sum of shares. The sum falls whenever a
    /// pod that is in the way finishes.
    /// </summary>
    public static double MissingShareIn(ClusterState state)
    {
        var tree = state.Queues.Tree;
        var missing = UncollectedIn(state);
        if (state.Reserving.FirstOrDefault()?.Queue.Node is { } own)
        {
            var requested = ScheduledPod.RequestsOf(state.Reserving);
            foreach (var (_, resource, excess) in tree.ExcessOf(own, requested))
            {
                // The queue's usage already includes the reservation.
                var occupied = Int128.Max(0, excess - NodeTable.AmountOf(requested, resource));
                missing[resource] = missing.GetValueOrDefault(resource) + occupied;
            }
        }

        return missing.OrderBy(amount => amount.Key)
            .Sum(amount => tree.DominantShareOf(new Dictionary<int, Int128>([amount])));
    }

    /// <summary>Returns whether such a pod would fit on a node if nothing were reserved there.</summary>
    public static bool Blocks(ClusterState state, ScheduledPod pod)
    {
        if (state.Reserving.Count == 0) return false;
        var nodes = state.Nodes;
        var holdersByRow = state.Reserving.GroupBy(holder => nodes.RowOf(holder.NodeName!));
        return holdersByRow.Any(holders => FitsWithout(holders.Key, holders));

        bool FitsWithout(int row, IEnumerable<ScheduledPod> holders)
        {
            if (row < 0 || !pod.Class.IsAdmittedBy(nodes, row)) return false;
            foreach (var (resource, amount) in pod.Class.Requests)
            {
                var missing = amount - nodes.FreeOf(row, resource);
                var reserved = holders.Sum(holder => NodeTable.AmountOf(holder.Class.Requests, resource));
                if (missing > reserved) return false;
            }

            return true;
        }
    }

    /// <summary>Returns the holder's latest start, if the reservation lasts until then. Otherwise null.</summary>
    public static DateTimeOffset? PromisedStartIn(ClusterState state)
    {
        if (new CapacityForecast(state).StartOfHolder() is not { } start) return null;
        return start - state.History.ReservedSince <= TimeLimits.HorizonOf(state) ? start : null;
    }

    /// <summary>Returns the reserved amounts that other pods still occupy, by resource.</summary>
    public static Dictionary<int, Int128> UncollectedIn(ClusterState state)
    {
        var nodes = state.Nodes;
        var uncollected = new Dictionary<int, Int128>();
        foreach (var onNode in state.Reserving.GroupBy(pod => nodes.RowOf(pod.NodeName!), pod => pod.Class))
        {
            foreach (var (resource, reserved) in PodClass.TotalOf(onNode))
            {
                if (nodes.IsHostPort(resource)) continue;
                var occupied = onNode.Key < 0 ? reserved : Math.Clamp(-nodes.FreeOf(onNode.Key, resource), 0, reserved);
                if (occupied > 0) uncollected[resource] = uncollected.GetValueOrDefault(resource) + occupied;
            }
        }

        return uncollected;
    }
}
