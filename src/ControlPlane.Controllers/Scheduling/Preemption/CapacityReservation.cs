using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scheduling.State;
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

    // The sequence number of the last reservation that ended without expiring. Earlier ones no longer cost a place.
    private long _forgivenSequence;
    private bool _isHeld;

    /// <summary>Starts, hands over or ends the reservation.</summary>
    /// <returns>Whether anything changed.</returns>
    public bool Update(ClusterState state)
    {
        var holder = state.Reserving.FirstOrDefault();
        if (holder is null && _isHeld) _forgivenSequence = _sequence;
        _isHeld = holder is not null;
        if (holder is not null && time.GetElapsedTime(_reservedSince) >= ReservationTimeout)
        {
            _isHeld = false;
            LiftedNominations.Of(state, state.Reserving);
            return true;
        }

        if (!state.SearchVersion.Equals(_failedAt)) _failed.Clear();
        _failedAt = state.SearchVersion;
        var line = new ReservationLine(state);
        var candidates = line.Candidates().Where(pod => !_failed.Contains(SearchLog.KeyOf(pod))
            && (holder is null || TakesOver(state, pod, holder)));
        foreach (var pod in line.InOrder(candidates, PlaceOf))
        {
            if (!_failed.Add(SearchLog.KeyOf(pod))) continue;
            var lifted = LiftedNominations.Of(state, state.Reserving);
            if (!TryReserve(state, pod))
            {
                lifted.Restore();
                continue;
            }

            _isHeld = true;
            _reservedSince = time.GetTimestamp();
            pod.LastReservation = ++_sequence;
            pod.Gang?.StartsWith?.LastReservation = _sequence;
            return true;
        }

        return false;
    }

    // A pod whose reservation has expired goes behind the others, until one of them has started.
    private long PlaceOf(ScheduledPod pod) => Math.Max(_forgivenSequence, LastReservationOf(pod));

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
