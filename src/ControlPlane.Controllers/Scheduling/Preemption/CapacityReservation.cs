using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Controllers.Scheduling.Status;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Gangs;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>
/// Reserves capacity for a gang or a large pod that can neither start nor preempt, so that smaller pods cannot starve
/// it. They can still backfill, and whatever could preempt it if it ran can take the reserved capacity.
/// </summary>
/// <remarks>There is only one reservation at a time, because two could deadlock.</remarks>
internal sealed class CapacityReservation(TimeProvider time)
{
    /// <summary>
    /// After this time the reservation is released, so that another gang gets a turn and idle capacity is used.
    /// </summary>
    public static readonly TimeSpan ReservationTimeout = TimeSpan.FromMinutes(5);

    // The gangs and classes that could not reserve in the state of _failedAt.
    private readonly HashSet<object> _failed = [];
    private object? _failedAt;
    private long _reservedSince;
    private long _sequence;

    /// <summary>Starts, hands over or ends the reservation.</summary>
    /// <returns>Whether anything changed.</returns>
    public bool Update(ClusterState state)
    {
        var holder = state.Reserving.FirstOrDefault();
        if (holder is not null && time.GetElapsedTime(_reservedSince) >= ReservationTimeout)
        {
            LiftedNominations.Of(state, state.Reserving);
            return true;
        }

        if (!state.SearchVersion.Equals(_failedAt)) _failed.Clear();
        _failedAt = state.SearchVersion;
        var candidates = state.Gangs.All.Where(gang => gang.IsReady).Select(gang => gang.First!)
            .Concat(OvertakenPods(state))
            .Where(pod => pod.Queue.Node is not null && (holder is null || TakesOver(state, pod, holder)))
            .OrderBy(LastReservationOf).ThenBy(pod => pod.Queue.Node!.Tier).ThenBy(pod => pod, ScheduledPod.QueueOrder);
        foreach (var pod in candidates.ToList())
        {
            if (!_failed.Add(SearchLog.KeyOf(pod))) continue;
            var lifted = LiftedNominations.Of(state, state.Reserving);
            if (!TryReserve(state, pod))
            {
                lifted.Restore();
                continue;
            }

            _reservedSince = time.GetTimestamp();
            pod.LastReservation = ++_sequence;
            pod.Gang?.StartsWith?.LastReservation = _sequence;
            return true;
        }

        return false;
    }

    private static long LastReservationOf(ScheduledPod pod) =>
        pod.Gang?.StartsWith?.LastReservation ?? pod.LastReservation;

    /// <summary>Returns whether a newcomer need not wait for its turn, by its priority, guarantee or tier.</summary>
    private static bool TakesOver(ClusterState state, ScheduledPod pod, ScheduledPod holder)
    {
        if (LastReservationOf(pod) > 0) return false;
        if (pod.Queue == holder.Queue) return pod.Priority > holder.Priority;
        if (holder.Queue.Node is not { } other) return true;
        var tree = state.Queues.Tree;
        var own = pod.Queue.Node!;
        if (tree.FindGuarantee(other, PreemptionPass.RequestsOf(state.Reserving))?.Contains(own) == false) return false;
        return own.Tier < other.Tier || (own.NearestGuaranteed is not null
            && tree.FindGuarantee(own, PreemptionPass.RequestsOf(PodsOf(state, pod)?.Pods ?? []))?.Contains(other)
                == false);
    }

    /// <summary>
    /// Returns the single pods that were due before another queue's pod, which then took capacity that they need.
    /// </summary>
    private static IEnumerable<ScheduledPod> OvertakenPods(ClusterState state)
    {
        var served = state.Queues.All.Where(queue => queue is { Node: not null, LastPlacement: not null }).ToList();
        // A reserving pod could not start on revocable capacity.
        foreach (var queue in state.Queues.All.Except(state.Revocable.Queues).ToList())
        {
            if (queue.Waiting.Count == 0 || queue.Node is not { } node) continue;
            var since = queue.LastPlacement?.Sequence ?? 0;
            var later = served.Where(other => other.LastPlacement?.Sequence > since && IsDueBefore(state, node, other))
                .Select(other => other.LastPlacement!.Value).ToList();
            if (later.Count == 0) continue;
            var overtaken = queue.Waiting.Where(pod => pod.Gang?.StartsWith is null).DistinctBy(pod => pod.Class)
                .Where(pod => later.Exists(placement => HasOvertaken(state, placement, pod)));
            foreach (var pod in overtaken) yield return pod;
        }
    }

    private static bool IsDueBefore(ClusterState state, QueueNode queue, PodQueue other)
    {
        if (queue.Tier != other.Node!.Tier) return queue.Tier < other.Node.Tier;
        var (ownSide, otherSide) = queue.SidesWith(other.Node);
        return QueueStatuses.ShareOf(state, ownSide) / ownSide.Settings.Weight
            < QueueStatuses.ShareOf(state, otherSide) / otherSide.Settings.Weight;
    }

    private static bool HasOvertaken(ClusterState state, PodPlacement placement, ScheduledPod pod) =>
        placement.Sequence > state.Searches.Of(pod)?.WaitingSince && pod.Class.IsAdmittedBy(state.Nodes, placement.Row)
        && state.Queues.Tree.FindExceededLimit(pod.Queue.Node!, pod.Class.Requests) is null
        && pod.Class.Requests.Any(request => request.Resource != NodeTable.PodsResource
            && NodeTable.AmountOf(placement.Class.Requests, request.Resource) is var taken and > 0
            && taken < request.Amount);

    private static (List<ScheduledPod> Pods, GangShape Shape)? PodsOf(ClusterState state, ScheduledPod first)
    {
        if (first.Gang?.StartsWith is { } gang) return gang.InitialPods(pod => pod.Class.FitsEmptyNode(state.Nodes));
        return ([first], new GangShape(1, null));
    }

    private static bool TryReserve(ClusterState state, ScheduledPod first)
    {
        if (PodsOf(state, first) is not var (pods, shape)) return false;
        var places = GangReservationPlanner.Choose(state.Nodes, pods.ConvertAll(pod => pod.Class), shape, TakenBy);
        if (places.IsEmpty) return false;
        var requested = PreemptionPass.RequestsOf(places.Select(place => pods[place.Pod]));
        for (var queue = first.Queue.Node; queue is not null; queue = queue.Parent)
        {
            var limits = queue.Settings.Limit;
            if (limits.Any(limit => NodeTable.AmountOf(requested, limit.Resource) > limit.Amount)) return false;
        }

        var guarantee = state.IsolatesTenants ? state.Queues.Tree.FindGuarantee(first.Queue.Node, requested) : null;
        foreach (var (pod, row) in places)
        {
            pods[pod].Guarantee = guarantee?.Name;
            state.Nominate(pods[pod], row, isReserving: true);
        }

        first.Gang?.StartsWith?.MarkUnschedulable(state);
        return true;

        // Capacity for which other pods are nominated will not become free either.
        long TakenBy(int row, int resource) => state.PodsOn(state.Nodes.AttributesOf(row)!.Name)
            .Where(pod => pod.Phase == SchedulingPhase.Nominated || Outlasts(pod, first))
            .Sum(pod => NodeTable.AmountOf(pod.Class.Requests, resource));
    }

    /// <summary>
    /// Returns whether waiting for a pod would keep its node idle for good. Only a gang waits for services to move.
    /// </summary>
    private static bool Outlasts(ScheduledPod pod, ScheduledPod waiting)
    {
        var view = pod.Pod.As<Pod>();
        if (pod.IsTerminating || view.Metadata.ControllerRef is not { } owner) return false;
        return waiting.Gang?.StartsWith is null ? view.Spec.RestartPolicy == "Always" : owner.Kind == "DaemonSet";
    }
}
