using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.Preemption;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;
using ControlPlane.Scheduling.Usage;

namespace ControlPlane.Scheduling;

/// <summary>
/// The scheduler: <see cref="Observe"/> takes changes and the time, and <see cref="Decide"/> returns what to write.
/// The loop and every preview run this. Not thread-safe, and unusable after it has thrown.
/// </summary>
/// <param name="state">An empty state.</param>
internal sealed class SchedulingPass(ClusterState state)
{
    /// <summary>
    /// The bindings in one Raft entry: enough to amortize the fsync, but few enough that the first pods of a burst
    /// start soon.
    /// </summary>
    public const int PlacementsMax = 1000;

    // A search visits every pending pod. Without a change, it can only find that a timeout has expired.
    private static readonly TimeSpan LargeBacklogInterval = TimeSpan.FromSeconds(10);

    private readonly VictimSelector _selector = new();
    private readonly CapacityReservation _reservation = new(state);
    private readonly UsageMeter _usage = new(state);
    private TimeSpan _searchedAt;

    // The versions before the last search, if that was complete and changed nothing.
    private (long State, object Search)? _settledAt;

    public ClusterState State => state;

    /// <summary>Advances the time, and applies the changes since the last call.</summary>
    /// <param name="onUnreadable">Receives each object that cannot be applied. If null, its exception escapes.</param>
    public void Observe(IEnumerable<ClusterChange> changes, TimeSpan uptime, DateTimeOffset now,
        Action<ResourceObject, Exception>? onUnreadable = null)
    {
        state.Uptime = uptime;
        state.Revocable.Now = now;
        _usage.Sample(uptime, now);
        foreach (var change in changes)
        {
            try
            {
                state.Apply(change);
            }
            // An object is parsed before the state is modified, so the state is still valid. An invariant violation
            // requires a rebuild.
            catch (Exception error)
                when (onUnreadable is not null && error is not InvariantViolationException && !change.IsDeleted)
            {
                onUnreadable(change.Latest, error);
            }
        }

        state.Refresh();
    }

    /// <summary>Adopts what the previous leader has stored. Call it once, after observing all objects.</summary>
    public void Restore()
    {
        state.StoredUsage.Restore();
        state.GangFailures.Restore();
        new StoredNominations(state).Restore();
        _reservation.Restore();
    }

    /// <summary>Runs the phases in order, and ends after the first one that gives pods their nodes.</summary>
    /// <param name="maySearch">False postpones phases 5 and 6, which can take long.</param>
    public Decisions Decide(bool maySearch = true)
    {
        // 1. Stop the gangs that have lost a member.
        var decisions = new Decisions { Stopped = state.GangFailures.DequeueStopped() };

        // 2. Start what holds capacity, if that has become free.
        var started = HoldStarter.StartPods(state);
        if (started.Count > 0) return decisions with { Placed = started, HasMore = true };
        HoldStarter.OfferTasks(state);

        // 3. Place pending pods, and make offers. Busy frameworks must not postpone the later phases.
        var offerCount = state.Offers.Unpublished.Count;
        if (Place() is { } placed)
        {
            decisions = decisions with { Placed = placed, HasMore = true };
            if (placed.Count > 0 || state.Offers.Unpublished.Count == offerCount) return decisions;
        }

        // 4. Cut the grace periods that delay a guarantee, or outlast a queue's maximum.
        decisions = decisions with { Overdue = GraceCap.Overdue(state) };
        if (!IsSearchDue()) return decisions;
        if (!maySearch) return decisions with { Search = SearchOutcome.Postponed };

        // 5. Preempt for pods and gangs, then for frameworks, then for borrowers.
        var versions = (state.Version, state.SearchVersion);
        var preemptions = _selector.Choose(state);
        var tasks = _selector.ChooseForFrameworks(state);
        preemptions.AddRange(_selector.ChooseRevocable(state));

        // 6. If nothing can preempt, start, move or end the reservation.
        var hasMore = preemptions.Count + tasks.Count > 0 || _reservation.Update() || _selector.HasMore;
        _settledAt = hasMore ? null : versions;
        _searchedAt = state.Uptime;
        return decisions with
        {
            Preemptions = preemptions,
            TaskPreemptions = tasks,
            Search = SearchOutcome.Done,
            HasMore = decisions.HasMore || hasMore,
        };
    }

    // Returns null if no pod or framework could be tried.
    private List<ScheduledPod>? Place() =>
        _reservation.Guests.PlaceSuccessor(PlacementsMax)
        ?? _reservation.Guests.PlaceReplacements(PlacementsMax)
        ?? state.Place(PlacementsMax)
        ?? _reservation.Guests.Backfill(PlacementsMax);

    private bool IsSearchDue()
    {
        if (!state.Pending.Any() && !state.Demanding.Any()) return false;
        if (state.WaitingCount <= ReportLine.SmallBacklogMax) return true;
        var isSettled = (state.Version, state.SearchVersion).Equals(_settledAt);
        return !isSettled || state.Uptime - _searchedAt >= LargeBacklogInterval;
    }
}
