using System.Collections.Concurrent;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.Leases;
using ControlPlane.Store.States;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Counts down every lease in local ticks and, on the leader, proposes the expiry of those whose TTL has elapsed.
/// </summary>
/// <remarks>
/// <para>A TTL is counted from when this member applied the grant or renewal, never from another host's timestamp.
/// Applying follows proposing, so a lease can expire late but never early. A process pause counts as one tick.</para>
/// <para>Not thread-safe, except for <see cref="Remaining"/>.</para>
/// </remarks>
internal sealed class LeaseExpirer(ReplicaCoreOptions options) : ILeaderTask
{
    // The maximum number of leases per checkpoint entry, which keeps it to a few kilobytes.
    private const int CheckpointCountMax = 1_000;

    // The number of stale queue entries tolerated. The queue is rebuilt once they also outnumber the live ones.
    private const int StaleEntriesMax = 1_024;

    // The only loop state that other threads read directly. Routing each TTL query through the loop would cost an
    // iteration.
    private readonly ConcurrentDictionary<LeaseId, Countdown> _countdowns = [];
    private readonly PriorityQueue<LeaseId, long> _byDeadline = new();
    private readonly Queue<LeaseId> _toCheckpoint = new();
    private long _nowTick;
    private long _nextCheckpointTick = options.LeaseCheckpointTicks;
    private bool _isLeading;
    private int _staleEntries;

    /// <summary>The number of entries in the deadline queue.</summary>
    internal int QueuedCount => _byDeadline.Count;

    /// <summary>
    /// Returns a lease's remaining TTL by this member's count (at least zero), or null if the lease does not exist
    /// here.
    /// </summary>
    public TimeSpan? Remaining(LeaseId lease) => _countdowns.TryGetValue(lease, out var countdown)
        ? TimeSpan.FromSeconds(
            Math.Max(0, countdown.DeadlineTick - Volatile.Read(ref _nowTick)) / options.TicksPerSecond)
        : null;

    /// <summary>Reloads all leases after the state was replaced, at startup or by a snapshot from the leader.</summary>
    public void Restart(StoreView view)
    {
        _countdowns.Clear();
        _byDeadline.Clear();
        _staleEntries = 0;
        _toCheckpoint.Clear();
        foreach (var lease in view.Leases) Track(lease.Id, lease);
    }

    /// <summary>Updates the countdown after a change to a lease. Pass null if it was revoked. Idempotent.</summary>
    public void Track(LeaseId id, Lease? lease)
    {
        if (lease is null)
        {
            if (_countdowns.TryRemove(id, out _)) _staleEntries++;
            if (_staleEntries > StaleEntriesMax && _staleEntries > _byDeadline.Count / 2) RebuildQueue();
            return;
        }

        var isKnown = _countdowns.TryGetValue(id, out var known);
        if (isKnown && known!.Lease == lease) return;
        var deadlineTick = _nowTick + TicksOf(lease.RemainingSeconds);
        // A checkpoint of the same renewal. Use the earlier of the leader's deadline and the local one, since neither
        // is early.
        if (isKnown && known!.Lease.Renewal == lease.Renewal) deadlineTick = Math.Min(deadlineTick, known.DeadlineTick);

        // A lease is queued once under its first deadline, and requeued then if it was renewed. An earlier deadline
        // must be queued immediately.
        var queuedTick = isKnown ? Math.Min(known!.QueuedTick, deadlineTick) : deadlineTick;
        if (!isKnown || queuedTick < known!.QueuedTick) _byDeadline.Enqueue(id, queuedTick);
        _countdowns[id] = new Countdown(lease, deadlineTick, queuedTick);
    }

    Command? ILeaderTask.Tick(bool isLeading, bool isWaiting, ReplicaState state) => Tick(isLeading, isWaiting);

    /// <summary>
    /// Advances by one tick. Leases that survive a proposal, regardless of its outcome, are proposed again.
    /// </summary>
    public Command? Tick(bool isLeading, bool isWaiting)
    {
        Volatile.Write(ref _nowTick, _nowTick + 1);
        if (isLeading && !_isLeading) ApplyGracePeriod();
        _isLeading = isLeading;
        if (!isLeading || isWaiting) return null;
        if (Expired() is { Length: > 0 } expired) return new ExpireLeases([.. expired]);
        return Checkpoint() is { Length: > 0 } checkpoint ? new CheckpointLeases([.. checkpoint]) : null;
    }

    // A revoked lease stays in the queue until its deadline, which may be years away. On a follower it would stay
    // indefinitely.
    private void RebuildQueue()
    {
        _staleEntries = 0;
        _byDeadline.Clear();
        _byDeadline.EnqueueRange(_countdowns.Select(static pair => (pair.Key, pair.Value.QueuedTick)));
    }

    /// <summary>
    /// Extends every lease to at least the duration of an election, because none could be renewed while there was no
    /// leader.
    /// </summary>
    private void ApplyGracePeriod()
    {
        _toCheckpoint.Clear();
        _nextCheckpointTick = _nowTick + options.LeaseCheckpointTicks;
        foreach (var (id, countdown) in _countdowns)
        {
            var deadlineTick = Math.Max(countdown.DeadlineTick, _nowTick + options.LeaseGraceTicks);
            _countdowns[id] = countdown with { DeadlineTick = deadlineTick };
        }
    }

    private ObservedLease[] Expired()
    {
        var expired = new List<ObservedLease>();
        while (expired.Count < options.LeaseExpiriesPerTickMax && _byDeadline.TryPeek(out var id, out var queuedTick)
            && queuedTick <= _nowTick)
        {
            _byDeadline.Dequeue();
            if (!_countdowns.TryGetValue(id, out var countdown) || countdown.QueuedTick != queuedTick) continue;
            // Requeue an expired lease too, so that it is proposed again if the proposal is lost.
            var nextTick = Math.Max(countdown.DeadlineTick, _nowTick + 1);
            _byDeadline.Enqueue(id, nextTick);
            _countdowns[id] = countdown with { QueuedTick = nextTick };
            if (countdown.DeadlineTick <= _nowTick) expired.Add(new ObservedLease(id, countdown.Lease.Renewal));
        }

        return [.. expired];
    }

    private LeaseCheckpoint[] Checkpoint()
    {
        if (_nowTick >= _nextCheckpointTick)
        {
            _nextCheckpointTick = _nowTick + options.LeaseCheckpointTicks;
            foreach (var (id, countdown) in _countdowns)
            {
                if (NeedsCheckpoint(countdown)) _toCheckpoint.Enqueue(id);
            }
        }

        var checkpoint = new List<LeaseCheckpoint>();
        while (checkpoint.Count < CheckpointCountMax && _toCheckpoint.TryDequeue(out var id))
        {
            if (!_countdowns.TryGetValue(id, out var countdown) || !NeedsCheckpoint(countdown)) continue;
            var remainingSeconds = (long)Math.Ceiling((countdown.DeadlineTick - _nowTick) / options.TicksPerSecond);
            checkpoint.Add(new LeaseCheckpoint(new ObservedLease(id, countdown.Lease.Renewal), remainingSeconds));
        }

        return [.. checkpoint];
    }

    // Short leases are renewed or expire before a checkpoint would pay off.
    private bool NeedsCheckpoint(Countdown countdown) => countdown.DeadlineTick > _nowTick
        && TicksOf(countdown.Lease.RemainingSeconds) - (
            countdown.DeadlineTick - _nowTick) >= options.LeaseCheckpointTicks / 2;

    // Add two ticks: the first may arrive immediately, and another may already be queued.
    private long TicksOf(long seconds) => (long)Math.Ceiling(seconds * options.TicksPerSecond) + 2;

    /// <param name="QueuedTick">
    /// The priority of the lease's current queue entry. Other entries for it are stale.
    /// </param>
    private sealed record Countdown(Lease Lease, long DeadlineTick, long QueuedTick);
}
