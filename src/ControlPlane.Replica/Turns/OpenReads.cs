using ControlPlane.Raft;
using ControlPlane.Store.States;

namespace ControlPlane.Replica.Turns;

/// <summary>
/// The pending linearizable reads of local callers. They are sent to the leader in batches, and then wait until the
/// read index is applied.
/// </summary>
internal sealed class OpenReads(TurnOptions options)
{
    private readonly List<OpenRead> _waiting = [];
    private readonly Dictionary<ulong, AskedBatch> _asked = [];
    private readonly List<(LogIndex Index, List<OpenRead> Reads)> _ready = [];
    private ulong _nextAsk = 1;

    public bool HasWaiting => _waiting.Count > 0;

    public void Add(Action<StoreView?> complete, long nowTick) =>
        _waiting.Add(new OpenRead(complete, nowTick + options.RequestTicks));

    /// <summary>
    /// Batches all waiting reads into one request. Its number is never reused, so a late response to an earlier attempt
    /// is ignored.
    /// </summary>
    public ulong Ask(long nowTick)
    {
        var ask = _nextAsk++;
        _asked.Add(ask, new AskedBatch([.. _waiting], nowTick));
        _waiting.Clear();
        return ask;
    }

    /// <summary>Allocates a request number for a read from another member.</summary>
    public ulong NextAsk() => _nextAsk++;

    public void Answered(ulong ask, LogIndex index)
    {
        if (_asked.Remove(ask, out var batch)) _ready.Add((index, batch.Reads));
    }

    /// <summary>Requeues the reads of a request that no leader confirmed.</summary>
    public void Refused(ulong ask)
    {
        if (_asked.Remove(ask, out var batch)) _waiting.AddRange(batch.Reads);
    }

    /// <summary>Requeues the reads of requests that timed out or were sent to a former leader.</summary>
    public void AskAgain(Func<long, bool> isLost)
    {
        foreach (var ask in _asked.Where(asked => isLost(asked.Value.AskedAtTick)).Select(asked => asked.Key).ToList())
        {
            Refused(ask);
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
        foreach (var batch in _asked.Values) Expire(batch.Reads, nowTick);
        foreach (var (_, reads) in _ready) Expire(reads, nowTick);
    }

    private static void Expire(List<OpenRead> reads, long nowTick)
    {
        foreach (var read in reads.Where(read => read.DeadlineTick <= nowTick)) read.Complete(null);
        reads.RemoveAll(read => read.DeadlineTick <= nowTick);
    }

    private readonly record struct OpenRead(Action<StoreView?> Complete, long DeadlineTick);

    private sealed record AskedBatch(List<OpenRead> Reads, long AskedAtTick);
}
