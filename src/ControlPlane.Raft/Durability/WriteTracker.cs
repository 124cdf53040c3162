using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Steps;

namespace ControlPlane.Raft.Durability;

/// <summary>
/// Tracks the durable prefix of the log while writes are in flight, and holds back the messages that depend on those
/// writes.
/// </summary>
/// <remarks>
/// Writes are numbered because (term, index) does not identify one. An entry can be truncated and written again, and
/// the late completion of the first write must not count for the second.
/// </remarks>
internal sealed class WriteTracker(LogIndex durable)
{
    private readonly List<Write> _inFlight = [];
    private readonly Queue<(ulong WriteNumber, Message Message)> _held = new();
    private ulong _last;
    private (ulong WriteNumber, AppendAccepted Message)? _newestAccepted;

    /// <summary>The last durable index.</summary>
    public LogIndex Durable { get; private set; } = durable;

    /// <summary>Assigns a write number to the effects, unless they already have one.</summary>
    public void Open(Effects effects)
    {
        if (effects.WriteNumber != 0) return;
        effects.WriteNumber = ++_last;
        _inFlight.Add(new Write(_last, LogIndex.Zero));
    }

    /// <summary>Records that the current write extends the log to <paramref name="last"/>.</summary>
    public void Extend(LogIndex last)
    {
        Invariant.That(_inFlight.Count > 0);
        _inFlight[^1] = _inFlight[^1] with { Last = last };
    }

    /// <summary>
    /// Records a truncation at <paramref name="from"/>. Earlier writes no longer count for that index or later ones.
    /// </summary>
    public void Truncate(LogIndex from)
    {
        var last = new LogIndex(from.Value - 1);
        if (Durable > last) Durable = last;
        for (var i = 0; i < _inFlight.Count; i++)
        {
            if (_inFlight[i].Last > last) _inFlight[i] = _inFlight[i] with { Last = last };
        }
    }

    /// <summary>Records that a snapshot at <paramref name="index"/> replaced the log.</summary>
    public void Reset(LogIndex index)
    {
        // The acknowledgment still waits for the write. A received snapshot is committed, so it can be applied now.
        Durable = index;
        for (var i = 0; i < _inFlight.Count; i++) _inFlight[i] = _inFlight[i] with { Last = LogIndex.Zero };
    }

    /// <summary>
    /// Queues <paramref name="message"/> until all writes so far, including the current one, are durable.
    /// </summary>
    public void SendWhenDurable(Message message)
    {
        if (message is AppendAccepted accepted)
        {
            // The leader probes on every heartbeat. While the disk is stalled, queue only one response for all probes.
            if (_held.Count > 0 && _newestAccepted == (_last, accepted)) return;
            _newestAccepted = (_last, accepted);
        }

        _held.Enqueue((_last, message));
    }

    /// <summary>Marks the write and all earlier ones as durable.</summary>
    public void Complete(ulong writeNumber)
    {
        Invariant.That(writeNumber <= _last);
        while (_inFlight.Count > 0 && _inFlight[0].Number <= writeNumber)
        {
            if (_inFlight[0].Last > Durable) Durable = _inFlight[0].Last;
            _inFlight.RemoveAt(0);
        }
    }

    /// <summary>Dequeues the next message whose writes are durable.</summary>
    public bool TryRelease(out Message message)
    {
        var firstInFlight = _inFlight.Count > 0 ? _inFlight[0].Number : ulong.MaxValue;
        if (_held.TryPeek(out var held) && held.WriteNumber < firstInFlight)
        {
            message = _held.Dequeue().Message;
            return true;
        }

        message = null!;
        return false;
    }

    private readonly record struct Write(ulong Number, LogIndex Last);
}
