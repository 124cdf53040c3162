using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>Decides on the moves that peers announce and, on the leader, records them in the log (ADR 247).</summary>
internal sealed class PeerMoves(RaftNode node, ReplicaCoreOptions options, AddressBook book)
{
    private readonly Dictionary<ReplicaId, (string Address, long Tick)> _heard = [];
    private readonly Dictionary<ReplicaId, (long Number, RaftPosition Entry)> _proposed = [];
    private long _nowTick;

    /// <summary>The end of this member's log.</summary>
    public RaftPosition Last => new(node.TermAt(node.LastIndex)!.Value, node.LastIndex);

    // A live peer sends a message every few ticks, and reconnects within two election timeouts.
    private int QuietTicks => 4 * options.ElectionTicks;

    public void Tick() => _nowTick++;

    /// <summary>Returns whether to handle a message from this address, and if so, notes the contact.</summary>
    public bool TryAdmit(ReplicaId peer, string address)
    {
        if (!book.Admits(peer, address)) return false;
        _heard[peer] = (address, _nowTick);
        return true;
    }

    /// <summary>The caller must persist the book before it sends the response.</summary>
    public MoveResponse Receive(MoveAnnouncement move, Effects effects)
    {
        var verdict = Decide(move);
        if (verdict == MoveVerdict.Accepted)
        {
            Accept(move, effects);
            if (!move.IsRecorded && TryRecord(move, effects)) verdict = MoveVerdict.Recorded;
        }

        var after = book.Moves.Accepted.GetValueOrDefault(move.Member)?.After ?? default;
        var dialed = MembershipRules.WithAddresses(node.Configuration, book.AddressOf);
        return new MoveResponse(node.Self, verdict, node.Term, Last, after, dialed);
    }

    /// <summary>
    /// Returns true if this member, as the leader, has committed the address. Otherwise proposes it if it can.
    /// </summary>
    public bool TryRecord(MoveAnnouncement move, Effects effects)
    {
        if (!node.IsReady) return false;

        // A later leader may not have accepted the move, so its quorum could include the former address.
        if (_proposed.TryGetValue(move.Member, out var known) && known.Number == move.Number
            && known.Entry.Term == node.Term)
        {
            return node.Commit >= known.Entry.Index;
        }

        if (node.IsChangingConfiguration || MembershipRules.Find(node.Configuration, move.Member) is null) return false;

        // After a swap, two members have one address until both are recorded. The handshake tells them apart.
        var next = MembershipRules.WithAddresses(
            node.Configuration, member => member.Id == move.Member ? move.Address : member.PeerAddress);
        node.Step(new Input.ChangeConfiguration(0, next), effects);
        if (node.IsChangingConfiguration) _proposed[move.Member] = (move.Number, Last);
        return false;
    }

    /// <summary>Derives the routes from the accepted moves and the latest configuration.</summary>
    public void UpdateRoutes()
    {
        var accepted = book.Moves.Accepted;
        var routes = book.Routes;
        var index = node.ConfigurationIndex;
        var position = new RaftPosition(node.TermAt(index) ?? node.Snapshot.Term, index);
        var isCommitted = index <= node.Commit;
        foreach (var (id, move) in book.Moves.Accepted)
        {
            var recorded = MembershipRules.Find(node.Configuration, id)?.PeerAddress ?? move.Recorded;
            var isOverridden = recorded != move.Recorded && recorded != move.Address && position.IsAfter(move.After);
            routes = move.IsVoid || isOverridden ? routes.Remove(id) : routes.SetItem(id, move.Address);
            if (move.IsVoid || recorded == move.Recorded || !isCommitted) continue;
            accepted = accepted.SetItem(id, move with { Recorded = recorded, IsVoid = isOverridden });
        }

        book.Routes = routes;
        if (accepted != book.Moves.Accepted) book.Moves = book.Moves with { Accepted = accepted };
    }

    private MoveVerdict Decide(MoveAnnouncement move)
    {
        if (book.Moves.Accepted.GetValueOrDefault(move.Member) is { } known && known.Number >= move.Number)
        {
            var isRepeat = known.Number == move.Number && book.Routes.GetValueOrDefault(move.Member) == move.Address;
            return isRepeat ? MoveVerdict.Accepted : MoveVerdict.Contested;
        }

        // A stale copy also announces its last move as recorded.
        if (move.IsRecorded)
        {
            var isInLog = MembershipRules.Find(node.Configuration, move.Member)?.PeerAddress == move.Address;
            return isInLog ? MoveVerdict.Accepted : MoveVerdict.NotYet;
        }

        var isElsewhere = _heard.TryGetValue(move.Member, out var last) && last.Address != move.Address
            && _nowTick - last.Tick <= QuietTicks;
        if (isElsewhere) return MoveVerdict.Contested;
        return _nowTick <= QuietTicks ? MoveVerdict.NotYet : MoveVerdict.Accepted;
    }

    private void Accept(MoveAnnouncement move, Effects effects)
    {
        var known = book.Moves.Accepted.GetValueOrDefault(move.Member);
        if (known?.Number == move.Number)
        {
            if (move.After.IsAfter(known.After)) Store(move.Member, known with { After = move.After });
            return;
        }

        var recorded = MembershipRules.Find(node.Configuration, move.Member)?.PeerAddress ?? "";
        Store(move.Member, new AcceptedMove(move.Address, move.Number, move.After.Max(Last), recorded));
        node.Step(new Input.ResetProgress(move.Member), effects);
    }

    private void Store(ReplicaId member, AcceptedMove move)
    {
        book.Moves = book.Moves with { Accepted = book.Moves.Accepted.SetItem(member, move) };
        UpdateRoutes();
    }
}
