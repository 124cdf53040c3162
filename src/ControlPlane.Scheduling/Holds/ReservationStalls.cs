using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>What the earlier reservations of a pod or gang have shown.</summary>
/// <param name="Timeout">How long its next reservation may go without progress.</param>
/// <param name="OutlastedAt">
/// Pods with this <see cref="ScheduledPod.AssignedAt"/> or an earlier one have outlasted its last reservation. Null if
/// none has stalled.
/// </param>
internal readonly record struct StallRecord(TimeSpan Timeout, long? OutlastedAt);

/// <summary>Remembers stalled reservations. Alike pods of a queue share a record, and so stall only once.</summary>
/// <remarks>
/// A long Job cannot be told from an endless one. After a stall, a pod therefore no longer waits for the pods that ran
/// then, and waits longer for later ones. An endless pod costs one timeout, and any finite duration is outlasted in the
/// end.
/// </remarks>
internal sealed class ReservationStalls
{
    private const int TimeoutFactor = 4;

    private static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(14);

    private readonly Dictionary<StallKey, StallRecord> _records = [];

    /// <param name="first">A single pod, or any pod of a gang.</param>
    public static StallKey KeyOf(ScheduledPod first) =>
        new(first.Queue.Name, first.Class, first.Unit.MinCount);

    public StallRecord Of(StallKey key) =>
        _records.GetValueOrDefault(key, new StallRecord(CapacityReservation.ReservationTimeout, null));

    /// <param name="outlastedAt">The <see cref="ClusterState.LastAssignedAt"/> when the reservation started.</param>
    /// <param name="wasDisplaced">Whether others took reserved capacity by right, so that waiting cannot help.</param>
    public void Add(StallKey key, long outlastedAt, bool wasDisplaced)
    {
        var timeout = Of(key).Timeout * (wasDisplaced ? 1 : TimeoutFactor);
        _records[key] = new(timeout < TimeoutMax ? timeout : TimeoutMax, outlastedAt);
    }

    /// <summary>Forgets the records without pending pods. Call it while nothing is reserved.</summary>
    public void Trim(ClusterState state)
    {
        if (_records.Count == 0) return;
        var queues = state.Queues.All.ToDictionary(queue => queue.Name);
        foreach (var key in _records.Keys)
        {
            if (queues.GetValueOrDefault(key.Queue)?.Classes.ContainsKey(key.Class) != true) _records.Remove(key);
        }
    }
}

internal readonly record struct StallKey(string Queue, PodClass Class, int MemberCount);
