using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Gangs;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>
/// Reserves capacity for a gang or a large pod that can neither start nor preempt, so that smaller pods cannot starve
/// it. They can still backfill, and whatever could preempt it if it ran can take the reserved capacity.
/// </summary>
/// <remarks>There is only one reservation at a time, because two could deadlock.</remarks>
internal sealed class CapacityReservation(ClusterState state)
{
    /// <summary>
    /// After this time without progress, the reservation is released, so that another gang gets a turn and idle
    /// capacity is used. It gets more time after each stall.
    /// </summary>
    public static readonly TimeSpan ReservationTimeout = TimeSpan.FromMinutes(5);

    private readonly ReservationStalls _stalls = new();

    // The gangs and classes that could not reserve in the state of _failedAt.
    private readonly HashSet<object> _failed = [];
    private object? _failedAt;
    private Attempt? _attempt;
    private long _sequence;

    // The sequence number of the last reservation that ended without expiring. Earlier ones no longer cost a place.
    private long _forgivenSequence;

    public HoldGuests Guests { get; } = new(state);

    /// <summary>Starts, hands over or ends the reservation.</summary>
    /// <returns>Whether anything changed.</returns>
    public bool Update()
    {
        var holder = state.Reserving.FirstOrDefault();
        if (holder is null)
        {
            if (_attempt is not null) _forgivenSequence = _sequence;
            _attempt = null;
            _stalls.Trim(state);
        }
        else if (_attempt is not { } attempt || HasExpired(attempt))
        {
            Expire();
            return true;
        }

        if (!state.SearchVersion.Equals(_failedAt)) _failed.Clear();
        _failedAt = state.SearchVersion;
        if (holder is not null && TryMove(holder, _attempt!)) return true;
        var line = new ReservationLine(state);
        var candidates = line.Candidates(pod => !_failed.Contains(SearchLog.KeyOf(pod))
            && (holder is null || TakesOver(pod, holder) || Interrupts(pod, holder)));
        var lastingPods = new Dictionary<(bool IsForGang, long? OutlastedAt), LastingPods>();
        foreach (var pod in line.InOrder(candidates, PlaceOf))
        {
            if (!_failed.Add(SearchLog.KeyOf(pod))) continue;
            if (!TryReserveInstead(pod, LastingPodsFor(pod, ReservationStalls.KeyOf(pod)))) continue;
            StartAttempt(pod, state.Usage.Now);
            return true;
        }

        return false;

        LastingPods LastingPodsFor(ScheduledPod pod, StallKey key)
        {
            var isGang = pod.Unit.IsGang;
            var outlastedAt = _stalls.Of(key).OutlastedAt;
            if (lastingPods.TryGetValue((isGang, outlastedAt), out var known)) return known;
            return lastingPods[(isGang, outlastedAt)] = new(state, isGang, outlastedAt);
        }
    }

    /// <summary>Adopts the previous leader's reservation, before a round gives away what it has collected.</summary>
    public void Restore()
    {
        if (state.History.StoredReservation is not var (uid, since)) return;
        if (state.Waiting.FirstOrDefault(pod => pod.Pod.Uid == uid) is not { Queue.Node: not null } holder) return;
        var unit = holder.Unit;
        if (!unit.IsReady || !TryReserve(holder, new LastingPods(state, unit.IsGang, outlastedAt: null))) return;
        StartAttempt(holder, since);

        // The last pod in its way may have exited during the election.
        unit.Gang?.ClearUnschedulable();
    }

    private void StartAttempt(ScheduledPod pod, DateTimeOffset since)
    {
        _attempt = new(ReservationStalls.KeyOf(pod), state.LastAssignedAt)
        {
            ProgressAt = state.Uptime,
            LeastMissing = ReservedCapacity.MissingShareIn(state),
        };
        state.History.ReservedSince = since;
        Guests.OnReserved(isMove: false);
        pod.LastReservation = ++_sequence;
        pod.Unit.Gang?.LastReservation = _sequence;
    }

    /// <summary>Moves the reservation away from the replacements that have started on its nodes.</summary>
    private bool TryMove(ScheduledPod holder, Attempt attempt)
    {
        if (!Guests.BlockHolder || !_failed.Add(attempt.Key)) return false;
        var lasting = new LastingPods(state, isForGang: false, _stalls.Of(attempt.Key).OutlastedAt);
        if (!TryReserveInstead(holder, lasting)) return false;
        Guests.OnReserved(isMove: true);
        attempt.LeastMissing = ReservedCapacity.MissingShareIn(state);
        holder.Unit.Gang?.ClearUnschedulable();
        return true;
    }

    // Also notes any progress.
    private bool HasExpired(Attempt attempt)
    {
        var missing = ReservedCapacity.MissingShareIn(state);
        attempt.IsDisplaced = missing > attempt.LeastMissing;
        if (missing < attempt.LeastMissing)
        {
            attempt.LeastMissing = missing;
            attempt.ProgressAt = state.Uptime;
        }

        // Waiting for limits is progress too.
        if (ReservedCapacity.PromisedStartIn(state) is not null) attempt.ProgressAt = state.Uptime;
        return state.Uptime - attempt.ProgressAt >= _stalls.Of(attempt.Key).Timeout;
    }

    private void Expire()
    {
        if (_attempt is { } attempt) _stalls.Add(attempt.Key, attempt.LastAssignedAt, attempt.IsDisplaced);
        _attempt = null;
        new PodHold(state, [.. state.Reserving]).Release();
    }

    /// <summary>
    /// Returns whether a pod of another queue replaces a reservation that has gone without progress for the first
    /// timeout. One that has stalled as often does not, or two would interrupt each other before either could start.
    /// </summary>
    private bool Interrupts(ScheduledPod pod, ScheduledPod holder)
    {
        if (_attempt is not { } attempt || state.Uptime - attempt.ProgressAt < ReservationTimeout) return false;
        if (pod.Queue == holder.Queue || pod.Queue.Node!.Tier > holder.Queue.Node?.Tier) return false;
        return _stalls.Of(ReservationStalls.KeyOf(pod)).Timeout < _stalls.Of(attempt.Key).Timeout;
    }

    // A pod whose reservation has expired goes behind the others, until one of them has started.
    private long PlaceOf(ScheduledPod pod) => Math.Max(_forgivenSequence, pod.Unit.LastReservation);

    /// <summary>Returns whether a newcomer need not wait for its turn, by its priority, guarantee or tier.</summary>
    private bool TakesOver(ScheduledPod pod, ScheduledPod holder)
    {
        if (pod.Unit.LastReservation > 0) return false;
        if (pod.Queue == holder.Queue) return pod.Priority > holder.Priority;
        if (holder.Queue.Node is not { } other) return true;
        var tree = state.Queues.Tree;
        var own = pod.Queue.Node!;
        if (tree.FindGuarantee(other, ScheduledPod.RequestsOf(state.Reserving))?.Contains(own) == false) return false;
        if (own.Tier < other.Tier) return true;
        if (own.NearestGuaranteed is null) return false;
        var requests = ScheduledPod.RequestsOf(pod.Unit.InitialPods(state.Nodes)?.Pods ?? []);
        return tree.FindGuarantee(own, requests)?.Contains(other) == false;
    }

    /// <summary>Replaces the current reservation, or leaves it as it is.</summary>
    private bool TryReserveInstead(ScheduledPod first, LastingPods lasting)
    {
        var trial = new Trial(state);
        PodHold.Lift(state, trial, state.Reserving);
        var isReserved = TryReserve(first, lasting);
        if (isReserved) trial.Commit();
        else trial.Discard();
        return isReserved;
    }

    private bool TryReserve(ScheduledPod first, LastingPods lasting)
    {
        if (first.Unit.InitialPods(state.Nodes) is not var (pods, shape)) return false;
        var classes = pods.ConvertAll(pod => pod.Class);
        var places = GangReservationPlanner.Choose(
            state.Nodes, classes, shape, lasting.On, lasting.PodsOn, new CapacityForecast(state).RankOf);
        if (places.IsEmpty) return false;
        var requested = ScheduledPod.RequestsOf(places.Select(place => pods[place.Pod]));
        for (var queue = first.Queue.Node; queue is not null; queue = queue.Parent)
        {
            foreach (var (resource, limit) in queue.Settings.Limit)
            {
                var amount = NodeTable.AmountOf(requested, resource);
                if (amount > 0 && amount + lasting.Under(queue, resource) > limit) return false;
            }
        }

        var guarantee = state.Queues.Tree.FindGuarantee(first.Queue.Node, requested);
        foreach (var (pod, row) in places)
        {
            pods[pod].Guarantee = guarantee?.Name;
            state.Nominate(pods[pod], row, isReserving: true);
        }

        first.Unit.Gang?.MarkUnschedulable(state);
        return true;
    }

    /// <summary>The current reservation.</summary>
    /// <param name="LastAssignedAt">The <see cref="ClusterState.LastAssignedAt"/> at its start.</param>
    private sealed record Attempt(StallKey Key, long LastAssignedAt)
    {
        /// <summary>The uptime of its start, or of its last progress.</summary>
        public TimeSpan ProgressAt { get; set; }

        /// <summary>The lowest <see cref="ReservedCapacity.MissingShareIn"/> so far. Progress lowers it.</summary>
        public double LeastMissing { get; set; }

        /// <summary>Whether other pods run on capacity that it had collected.</summary>
        public bool IsDisplaced { get; set; }
    }
}
