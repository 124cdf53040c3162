using ControlPlane.Raft;
using ControlPlane.Store.States;

namespace ControlPlane.Replica.Core;

/// <summary>
/// The pending linearizable reads of local callers. They are sent to the leader in batches, and then wait until the
/// read index is applied.
/// </summary>
internal sealed class PendingReads(ReplicaCoreOptions options)
{
    private readonly List<PendingRead> _waiting = [];
    private readonly Dictionary<ulong, InFlightBatch> _inFlight = [];
    private readonly List<(LogIndex Index, List<PendingRead> Reads)> _ready = [];
    private ulong _nextRequestNumber = 1;

    public bool HasWaiting => _waiting.Count > 0;

    public void Add(Action<StoreView?> complete, long nowTick) =>
        _waiting.Add(new PendingRead(complete, nowTick + options.RequestTicks));

    /// <summary>
    /// Batches all waiting reads into one request. Its number is never reused, so a late response to an earlier attempt
    /// is ignored.
    /// </summary>
    public ulong StartBatch(long nowTick)
    {
        var requestNumber = _nextRequestNumber++;
        _inFlight.Add(requestNumber, new InFlightBatch([.. _waiting], nowTick));
        _waiting.Clear();
        return requestNumber;
    }

    /// <summary>Allocates a request number for a read from another member.</summary>
    public ulong NextRequestNumber() => _nextRequestNumber++;

    public void OnReadIndex(ulong requestNumber, LogIndex index)
    {
        if (_inFlight.Remove(requestNumber, out var batch)) _ready.Add((index, batch.Reads));
    }

    /// <summary>Requeues the reads of a request that no leader confirmed.</summary>
    public void OnRejected(ulong requestNumber)
    {
        if (_inFlight.Remove(requestNumber, out var batch)) _waiting.AddRange(batch.Reads);
    }

    /// <summary>Requeues the reads of requests that timed out or were sent to a former leader.</summary>
    public void Retry(Func<long, bool> isLost)
    {
        foreach (var requestNumber in _inFlight.Where(asked => isLost(asked.Value.SentAtTick)).Select(
            asked => asked.Key).ToList())
        {
            OnRejected(requestNumber);
        }
    }

    /// <summary>Completes the reads whose read index is applied.</summary>
    public void Complete(LogIndex applied, StoreView view)
    {
        for (var i = _ready.Count - 1; i >= 0; i--)
        {
            if (_ready[i].Index > applied) continue;
            foreach (var read in _ready[i].Reads) read.Complete(view);
            _ready.RemoveAt(i);
        }
    }

    /// <summary>Fails all reads.</summary>
    public void Abandon() => Expire(long.MaxValue);

    /// <summary>Fails the reads that have timed out.</summary>
    public void Expire(long nowTick)
    {
        Expire(_waiting, nowTick);
        foreach (var batch in _inFlight.Values) Expire(batch.Reads, nowTick);
        foreach (var (_, reads) in _ready) Expire(reads, nowTick);
    }

    private static void Expire(List<PendingRead> reads, long nowTick)
    {
        foreach (var read in reads.Where(read => read.DeadlineTick <= nowTick)) read.Complete(null);
        reads.RemoveAll(read => read.DeadlineTick <= nowTick);
    }

    private readonly record struct PendingRead(Action<StoreView?> Complete, long DeadlineTick);

    private sealed record InFlightBatch(List<PendingRead> Reads, long SentAtTick);
}
