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
    private readonly Queue<(ulong Round, LogIndex Index, ulong Context)> _inFlight = new();

    /// <summary>The latest round number. Every heartbeat carries it.</summary>
    public ulong Round { get; private set; }

    public bool HasWaiting => _waiting.Count > 0;

    public bool HasInFlight => _inFlight.Count > 0;

    public void Add(ulong context) => _waiting.Add(context);

    /// <summary>Starts a round for all waiting reads at the current commit index.</summary>
    public void StartRound(LogIndex commit)
    {
        Round++;
        foreach (var context in _waiting) _inFlight.Enqueue((Round, commit, context));
        _waiting.Clear();
    }

    /// <summary>
    /// Completes the reads of <paramref name="round"/> and earlier rounds, after a quorum has acknowledged it.
    /// </summary>
    public void Confirm(ulong round, List<Response> responses)
    {
        while (_inFlight.TryPeek(out var read) && read.Round <= round)
        {
            responses.Add(new Response.ReadReady(read.Context, read.Index));
            _inFlight.Dequeue();
        }
    }

    public void RejectAll(List<Response> responses, ReplicaId? leader)
    {
        foreach (var read in _inFlight) responses.Add(new Response.ReadRejected(read.Context, leader));
        foreach (var context in _waiting) responses.Add(new Response.ReadRejected(context, leader));
        _inFlight.Clear();
        _waiting.Clear();
    }
}
