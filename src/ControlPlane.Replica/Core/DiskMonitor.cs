using ControlPlane.Raft;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Measures this member's write latency in ticks, and decides when it should give up leadership. The leader applies and
/// acknowledges an entry only after its own fsync, so a slow leader disk slows the whole cluster.
/// </summary>
/// <remarks>
/// Latency is relative: a write counts only if another voter persisted it while this member was still waiting. If all
/// disks are slow, another leader would be no faster.
/// </remarks>
/// <param name="electionTicks">The election timeout. A slow disk should not cost more than a failed leader.</param>
internal sealed class DiskMonitor(int electionTicks)
{
    // Odd, to have a median, and large enough that one stall (such as a snapshot fsync) does not trigger a transfer.
    private const int SampleCount = 15;

    private readonly Queue<Write> _outstanding = new();
    private readonly long[] _samples = new long[SampleCount];
    private int _nextSample;
    private long _coolDownUntilTick;

    /// <summary>The disk-full error, or null if there is space.</summary>
    public string? Full { get; set; }

    // 30 s with default ticks, so that two slow members do not keep transferring leadership back and forth.
    private int CoolDownTicks => 60 * electionTicks;

    // Shorter, because a full disk is unambiguous and blocks all writes while this member is the leader.
    private int FullCoolDownTicks => 4 * electionTicks;

    public void Written(ulong number, LogIndex last, long nowTick) =>
        _outstanding.Enqueue(new Write(number, last, nowTick));

    /// <summary>Records that the write and all earlier ones are durable.</summary>
    /// <param name="furthest">
    /// The highest match index of any other voter, or 0 if this member is not the leader.
    /// </param>
    public void Durable(ulong number, LogIndex furthest, long nowTick)
    {
        while (_outstanding.TryPeek(out var write) && write.Number <= number)
        {
            _outstanding.Dequeue();
            _samples[_nextSample] = furthest >= write.Last ? nowTick - write.Tick : 0;
            _nextSample = (_nextSample + 1) % SampleCount;
        }
    }

    /// <summary>
    /// Returns true if this leader should transfer leadership now. After returning true, returns false for a cooldown
    /// period.
    /// </summary>
    /// <param name="furthest">The highest match index of any other voter.</param>
    /// <param name="committed">
    /// The commit index. A voter below it cannot take over from a leader whose disk is full.
    /// </param>
    public bool ShouldTransferLeadership(LogIndex furthest, LogIndex committed, long nowTick)
    {
        if (nowTick < _coolDownUntilTick) return false;
        var isFull = Full is not null && furthest >= committed;
        if (!isFull && !IsStuck(furthest, nowTick) && MedianTicks() <= electionTicks / 2) return false;
        _coolDownUntilTick = nowTick + (isFull ? FullCoolDownTicks : CoolDownTicks);
        Array.Clear(_samples);
        return true;
    }

    private bool IsStuck(LogIndex furthest, long nowTick) =>
        _outstanding.TryPeek(out var oldest) && nowTick - oldest.Tick > electionTicks && furthest >= oldest.Last;

    private long MedianTicks()
    {
        Span<long> sorted = stackalloc long[SampleCount];
        _samples.CopyTo(sorted);
        sorted.Sort();
        return sorted[SampleCount / 2];
    }

    private readonly record struct Write(ulong Number, LogIndex Last, long Tick);
}
