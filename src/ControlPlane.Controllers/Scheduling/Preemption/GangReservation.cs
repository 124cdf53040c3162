using System.Collections.Immutable;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Gangs;
using ControlPlane.Scheduler.Queues;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>
/// Reserves capacity for a gang that does not fit yet, so that smaller pods cannot starve it. They can still backfill
/// around the reservation.
/// </summary>
/// <remarks>Only one gang holds a reservation at a time, because two could deadlock.</remarks>
internal sealed class GangReservation(TimeProvider time)
{
    /// <summary>
    /// After this time the reservation is released, so that another gang gets a turn and idle capacity is used.
    /// </summary>
    public static readonly TimeSpan ReservationTimeout = TimeSpan.FromMinutes(5);

    private Gang? _reserved;
    private long _reservedSince;
    private long _sequence;

    /// <summary>Starts or ends a gang's reservation.</summary>
    /// <param name="preempt">Preempts pods for a gang, if that is allowed and sufficient.</param>
    /// <returns>Whether anything changed.</returns>
    public bool Update(ClusterState state, Func<Gang, bool> preempt)
    {
        if (_reserved is { Reserved.Count: > 0 } kept)
        {
            if (time.GetElapsedTime(_reservedSince) < ReservationTimeout && !IsOutranked(state, kept)) return false;
            state.Release(kept);
            _reserved = null;
            return true;
        }

        var ready = state.Gangs.All.Where(gang => gang.IsReady && gang.First!.Queue.Node is not null)
            .OrderBy(gang => gang.LastReservation).ThenBy(gang => gang.First!.Queue.Node!.Tier)
            .ThenBy(gang => gang.First!, ScheduledPod.QueueOrder);
        foreach (var gang in ready)
        {
            if (IsOutranked(state, gang) || !(preempt(gang) || TryReserve(state, gang))) continue;
            _reserved = gang;
            _reservedSince = time.GetTimestamp();
            gang.LastReservation = ++_sequence;
            return true;
        }

        return false;
    }

    private static bool TryReserve(ClusterState state, Gang gang)
    {
        if (gang.InitialPods(pod => pod.Class.FitsEmptyNode(state.Nodes)) is not var (pods, shape)) return false;
        var places = GangReservationPlanner.Choose(state.Nodes, pods.ConvertAll(pod => pod.Class), shape, TakenBy);
        if (places.IsEmpty) return false;
        var queue = gang.First!.Queue.Node!;
        var tree = state.Queues.Tree;
        var requested = RequestsOf(places.Select(place => pods[place.Pod]));
        // At a queue limit, the queue's own pods must finish first, so a reservation would not help.
        if (tree.FindExceededLimit(queue, requested) is not null) return false;
        foreach (var (pod, row) in places)
        {
            pods[pod].Guarantee = state.GuaranteeOf(pods[pod])?.Name;
            state.Reserve(pods[pod], row);
        }

        gang.MarkUnschedulable(state);
        return true;

        // Capacity reserved for other pods will not become free.
        long TakenBy(int row, int resource) => state.PodsOn(state.Nodes.AttributesOf(row)!.Name)
            .Where(pod => pod.Phase == SchedulingPhase.Nominated)
            .Sum(pod => pod.Class.Requests.FirstOrDefault(request => request.Resource == resource).Amount);
    }

    private static ImmutableArray<ResourceAmount> RequestsOf(IEnumerable<ScheduledPod> pods) =>
    [
        .. pods.SelectMany(pod => pod.Class.Requests).GroupBy(request => request.Resource)
            .Select(requests => requests.First() with { Amount = requests.Sum(request => request.Amount) }),
    ];

    /// <summary>Returns the queue whose guarantee has room for all pods that must start together, or null.</summary>
    private static QueueNode? GuaranteeOf(ClusterState state, Gang gang, PodQueue queue)
    {
        if (!state.HasGuarantee(queue)) return null;
        var isReserved = gang.Reserved.Count > 0;
        var pods = isReserved ? gang.Reserved : gang.InitialPods(pod => pod.Class.FitsEmptyNode(state.Nodes))?.Pods;
        return state.Queues.Tree.FindGuarantee(queue.Node, RequestsOf(pods ?? []), isAllocated: isReserved);
    }

    /// <summary>
    /// Returns whether a pending pod takes precedence over the gang, by a higher tier, by the guarantee of another
    /// queue, or by a higher priority in the same queue. A tier does not count against the gang's own guarantee.
    /// </summary>
    private static bool IsOutranked(ClusterState state, Gang gang)
    {
        var first = gang.First ?? gang.Reserved[0];
        var guarantee = GuaranteeOf(state, gang, first.Queue);
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not { } node || queue.Waiting.Count == 0) continue;
            var needsGuarantee = queue != first.Queue
                && (node.Tier >= first.Queue.Node?.Tier || guarantee?.Contains(node) == false);
            if (needsGuarantee && !state.HasGuarantee(queue)) continue;
            foreach (var pod in queue.Waiting)
            {
                if (queue == first.Queue && pod.Priority <= first.Priority) break;
                if (needsGuarantee && state.GuaranteeOf(pod)?.Contains(first.Queue.Node) != false) continue;
                if (pod.Gang?.StartsWith is null && pod.Class.FitsEmptyNode(state.Nodes)
                    && state.Queues.Tree.FindExceededLimit(node, pod.Class.Requests) is null)
                {
                    return true;
                }
            }
        }

        return false;
    }
}
