using System.Collections.Immutable;
using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>
/// This member's own move: holds it until no copy at the former address can count, and then keeps it from undoing what
/// such a copy has promised (ADR 247).
/// </summary>
internal sealed class PendingMove
{
    private readonly RaftNode _node;
    private readonly AddressBook _book;
    private readonly PeerMoves _peers;
    private readonly Dictionary<ReplicaId, MoveResponse> _responses = [];

    // The first acceptance of each peer has all that a copy can have voted for or acknowledged.
    private readonly HashSet<ReplicaId> _reported = [];
    private RaftPosition _logFloor;
    private Term _termFloor;

    public PendingMove(RaftNode node, AddressBook book, PeerMoves peers)
    {
        _node = node;
        _book = book;
        _peers = peers;
        _logFloor = peers.Last;
        book.IsHeld = !Move.IsRecorded && OtherVoters().Any();
        Publish();
    }

    private OwnMove Move => _book.Moves.Own!;

    private MoveAnnouncement Announcement => new(_node.Self, Move.Address, Move.Number, _logFloor, Move.IsRecorded);

    public void Receive(MoveResponse response, Effects effects)
    {
        // After a swap, a peer's former address is this member's.
        if (response.From == _node.Self) return;
        _responses[response.From] = response;
        if (_book.IsHeld && response.Verdict == MoveVerdict.Accepted && _reported.Add(response.From))
        {
            _logFloor = _logFloor.Max(response.Last);
            if (response.Term > _termFloor) _termFloor = response.Term;
        }

        if (response.Verdict == MoveVerdict.Recorded) OnRecorded();
        else if (_book.IsHeld && OtherVoters().All(HasConfirmed))
        {
            _book.IsHeld = false;

            // A response of a higher term changes nothing but the term.
            _node.Step(new Input.Receive(new HeartbeatResponse(response.From, _node.Self, _termFloor, 0)), effects);
        }

        Publish();
    }

    public void Tick(Effects effects)
    {
        if (!Move.IsRecorded && _peers.TryRecord(Announcement, effects)) OnRecorded();
        Publish();
    }

    /// <summary>Returns whether the Raft core may see a message.</summary>
    public bool Allows(PeerMessage message)
    {
        if (_book.IsHeld) return false;
        if (Move.IsRecorded || message is not PeerMessage.Consensus(var consensus)) return true;
        return consensus switch
        {
            VoteRequest vote => vote.Term > _termFloor && IsComplete(new RaftPosition(vote.LastTerm, vote.LastIndex)),
            PreVoteRequest vote =>
                vote.Term <= _node.Term || IsComplete(new RaftPosition(vote.LastTerm, vote.LastIndex)),
            PreVoteResponse { Granted: true } or TimeoutNow => IsComplete(_peers.Last),
            _ => true,
        };
    }

    private bool IsComplete(RaftPosition log) => !_logFloor.IsAfter(log);

    private void OnRecorded()
    {
        _book.IsHeld = false;
        if (!Move.IsRecorded) _book.Moves = _book.Moves with { Own = Move with { IsRecorded = true, Seeds = [] } };
    }

    private bool HasConfirmed(ReplicaId peer) =>
        _responses.GetValueOrDefault(peer) is { Verdict: MoveVerdict.Accepted or MoveVerdict.Recorded } response
        && (Move.IsRecorded || !_logFloor.IsAfter(response.After));

    // This member's own configuration may be out of date.
    private IEnumerable<ReplicaId> OtherVoters()
    {
        var views = _responses.Values.Select(response => response.Members).Append(_node.Configuration).ToList();
        return views.SelectMany(view => view.Voters.Concat(view.OutgoingVoters)).Select(voter => voter.Id)
            .Except(views.SelectMany(view => view.Removed)).Where(id => id != _node.Self);
    }

    private void Publish()
    {
        var unconfirmed = _node.Configuration.Members.Select(member => member.Id)
            .Where(id => id != _node.Self && !HasConfirmed(id))
            .ToImmutableDictionary(id => id, id => _responses.GetValueOrDefault(id)?.Verdict ?? MoveVerdict.NotYet);
        if (Move.IsRecorded && unconfirmed.IsEmpty)
        {
            _book.Progress = null;
            return;
        }

        // Until the move is recorded, any member can be the leader, and can know where the others are.
        var known = _node.Configuration.Members
            .Where(member => member.Id != _node.Self && (!Move.IsRecorded || unconfirmed.ContainsKey(member.Id)));
        var learned = _responses.Values.SelectMany(response => response.Members.Members)
            .Where(member => member.Id != _node.Self && !Move.IsRecorded).Select(member => member.PeerAddress);
        var targets = known.Select(_book.AddressOf).Concat(learned).Concat(Move.Seeds).Distinct()
            .Where(address => address != Move.Address && PeerAddress.IsReachable(address));
        _book.Progress = new MoveProgress(Announcement, [.. targets], unconfirmed);
    }
}
