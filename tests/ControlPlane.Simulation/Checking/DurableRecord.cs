using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Replica.Core;

namespace ControlPlane.Simulation.Checking;

/// <summary>
/// A model of one member's disk: everything that was synced or recovered at startup, plus the writes since.
/// </summary>
internal sealed class DurableRecord
{
    private readonly List<Term> _terms = [];
    private readonly Queue<LogWrite> _pending = new();
    private readonly List<SnapshotMetadata> _received = [];
    private LogIndex _snapshot;

    public HardState HardState { get; private set; }

    /// <summary>The index of the latest snapshot received from a peer.</summary>
    public LogIndex NewestReceived { get; private set; }

    public LogIndex Last => new(_snapshot.Value + (ulong)_terms.Count);

    public void Written(LogWrite write) => _pending.Enqueue(write);

    /// <summary>Records a stored snapshot from a peer, from which a restart may recover.</summary>
    public void Received(SnapshotMetadata mark)
    {
        _received.Add(mark);
        if (mark.Index > NewestReceived) NewestReceived = mark.Index;
    }

    /// <summary>Marks the oldest unsynced write as synced.</summary>
    public void Synced()
    {
        foreach (var apply in StepsOf(_pending.Dequeue())) apply();
    }

    public bool Holds(LogIndex index, Term term) => index <= _snapshot || TermAt(index) == term;

    /// <summary>Returns an entry's term, or null past the end and within the snapshot.</summary>
    public Term? TermAt(LogIndex index) =>
        index > _snapshot && index <= Last ? _terms[(int)(index.Value - _snapshot.Value) - 1] : null;

    /// <summary>Returns true if a vote in <paramref name="term"/> can no longer be granted to another member.</summary>
    public bool IsBound(Term term, ReplicaId vote) =>
        HardState.Term > term || (HardState.Term == term && HardState.Vote == vote);

    /// <summary>Checks that recovery found everything that was synced, plus some prefix of the later writes.</summary>
    /// <returns>The violation, or null.</returns>
    public string? CheckRecovery(RaftNode node)
    {
        var problem = Compare(node);
        ResetFrom(node);
        return problem;
    }

    /// <summary>
    /// Resets the model to the member's state, after a start on an empty disk or a repair by the operator.
    /// </summary>
    public void ResetFrom(RaftNode node)
    {
        _pending.Clear();
        _received.Clear();
        HardState = node.HardState;
        _snapshot = node.CompactedTo;
        _terms.Clear();
        for (var index = node.CompactedTo.Next; index <= node.LastIndex; index = index.Next)
        {
            _terms.Add(node.TermAt(index)!.Value);
        }
    }

    private string? Compare(RaftNode node)
    {
        var expected = Describe();
        var synced = HardState;
        if (Matches(node)) return null;
        foreach (var write in _pending)
        {
            foreach (var apply in StepsOf(write))
            {
                apply();
                if (Matches(node)) return null;
            }
        }

        // A received snapshot was saved but the log was not yet reset to it. Recovery does that.
        var isJoined = node.LastIndex == node.Snapshot.Index
            && _received.Any(mark => mark.Index == node.Snapshot.Index && mark.Term == node.Snapshot.Term)
            && node.HardState.Term >= synced.Term;
        return isJoined
            ? null
            : $"it had {expected} and {_pending.Count} writes after that; it found {node.HardState}, log " +
            $"{node.CompactedTo}..{node.LastIndex}, last term {node.TermAt(node.LastIndex)}";
    }

    private bool Matches(RaftNode node)
    {
        if (node.LastIndex != Last || node.HardState != HardState) return false;
        for (var index = node.CompactedTo.Next; index <= Last; index = index.Next)
        {
            if (index > _snapshot && TermAt(index) != node.TermAt(index)) return false;
        }

        return true;
    }

    /// <summary>Returns one step per WAL record of the write.</summary>
    private IEnumerable<Action> StepsOf(LogWrite write)
    {
        if (write.Install is { } install)
        {
            // One record resets the log, and the next holds the hard state.
            yield return () => ResetTo(install.Message.Snapshot.Index);
        }

        if (write.HardState is { } hardState) yield return () => HardState = hardState;
        foreach (var entry in write.Entries) yield return () => Put(entry);
    }

    private void ResetTo(LogIndex index)
    {
        _terms.Clear();
        _snapshot = index;
    }

    private void Put(Entry entry)
    {
        var at = (int)(entry.Index.Value - _snapshot.Value) - 1;
        if (at < 0)
        {
            // The entry was written before the model learned of a snapshot that covers it.
            return;
        }

        _terms.RemoveRange(at, _terms.Count - at);
        _terms.Add(entry.Term);
    }

    private string Describe() => $"{HardState}, log {_snapshot}..{Last}, last term {TermAt(Last)}";
}
