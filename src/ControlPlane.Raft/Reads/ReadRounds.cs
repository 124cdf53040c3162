using ControlPlane.Raft.Steps;

namespace ControlPlane.Raft.Reads;

/// <summary>
/// The ReadIndex requests of one term that wait for confirmation of leadership. A read is ready once a quorum has
/// acknowledged a heartbeat round that started after it arrived.
/// </summary>
/// <remarks>
/// Round numbers are never reused, so a delayed response cannot confirm a later read. The object is discarded with the
/// term.
/// </remarks>
internal sealed class ReadRounds
{
    private readonly List<ulong> _waiting = [];
    private readonly Queue<(ulong Round, LogIndex Index, ulong Context)> _asked = new();

    /// <summary>The latest round number. Every heartbeat carries it.</summary>
    public ulong Round { get; private set; }

    public bool HasWaiting => _waiting.Count > 0;

    public bool HasAsked => _asked.Count > 0;

    public void Add(ulong context) => _waiting.Add(context);

    /// <summary>Starts a round for all waiting reads at the current commit index.</summary>
    public void Begin(LogIndex commit)
    {
        Round++;
        foreach (var context in _waiting) _asked.Enqueue((Round, commit, context));
        _waiting.Clear();
    }

    /// <summary>
    /// Completes the reads of <paramref name="round"/> and earlier rounds, after a quorum has acknowledged it.
    /// </summary>
    public void Confirm(ulong round, List<Answer> answers)
    {
        while (_asked.TryPeek(out var read) && read.Round <= round)
        {
            answers.Add(new Answer.ReadReady(read.Context, read.Index));
            _asked.Dequeue();
        }
    }

    public void RefuseAll(List<Answer> answers, ReplicaId? leader)
    {
        foreach (var read in _asked) answers.Add(new Answer.ReadRefused(read.Context, leader));
        foreach (var context in _waiting) answers.Add(new Answer.ReadRefused(context, leader));
        _asked.Clear();
        _waiting.Clear();
    }
}
