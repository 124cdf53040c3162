using ControlPlane.Raft.Elections;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Reads;
using ControlPlane.Raft.Replication;
using ControlPlane.Raft.Steps;

namespace ControlPlane.Raft.Consensus;

/// <summary>
/// The leader's volatile state for one term. Created on winning an election and discarded on stepping down, so that
/// none of it leaks into another term.
/// </summary>
internal sealed class LeaderTerm
{
    private readonly RaftNode _node;
    private readonly Dictionary<ReplicaId, Progress> _peers = [];
    private readonly ReadRounds _reads = new();
    private readonly EntrySender _sender;
    private long _uncommittedBytes;
    private int _heartbeatElapsed;
    private int _quorumElapsed;
    private LeadershipTransfer? _transfer;

    public LeaderTerm(RaftNode node, Effects effects)
    {
        _node = node;
        _sender = new EntrySender(node);
        // Entries of earlier terms are never committed by counting replicas. Committing the no-op commits them (Raft
        // §5.4.2, figure 8).
        FirstIndex = node.Log.LastIndex.Next;
        for (var index = node.Applied.Next; index < FirstIndex; index = index.Next)
        {
            _uncommittedBytes += node.Log[index].SizeBytes;
        }

        TrackMembers(node.Configuration);
        Append(EntryKind.NoOp, default, null, effects);
        foreach (var peer in _peers.Values) _sender.SendEntries(peer, effects);
    }

    /// <summary>The index of the no-op entry that starts the term.</summary>
    public LogIndex FirstIndex { get; }

    /// <summary>
    /// True once an entry of this term is committed. From then on the commit index is at least that of every earlier
    /// leader.
    /// </summary>
    public bool HasCommittedInTerm => _node.Commit >= FirstIndex;

    public ReplicaId? TransferTarget => _transfer?.Target;

    public Progress? ProgressOf(ReplicaId peer) => _peers.GetValueOrDefault(peer);

    /// <summary>Returns true if the peer is slow, and the active followers are not a quorum.</summary>
    public bool IsWaitingFor(ReplicaId peer) => IsSlow(peer) && !HasQuorum(IsActive);

    public void Tick(Effects effects)
    {
        foreach (var peer in _peers.Values) peer.Tick();
        if (++_quorumElapsed >= _node.Options.ElectionTicks)
        {
            _quorumElapsed = 0;
            if (!HasActiveQuorum())
            {
                _node.StepDown(effects);
                return;
            }
        }

        _transfer?.Tick();
        if (_transfer is { IsExpired: true }) _transfer = null;

        LeaveJoint(effects);
        if (++_heartbeatElapsed < _node.Options.HeartbeatTicks) return;
        _heartbeatElapsed = 0;
        if (HasCommittedInTerm && _reads.HasWaiting) StartReadRound(effects);
        else SendHeartbeats(effects);
    }

    public void Propose(IReadOnlyList<Proposal> proposals, Effects effects)
    {
        foreach (var proposal in proposals)
        {
            if (CurrentRejectionReason() is { } reason)
            {
                effects.Responses.Add(new Response.ProposalRejected(proposal.Context, reason, _node.Self));
                continue;
            }

            var entry = Append(EntryKind.Command, proposal.Data, null, effects);
            effects.Responses.Add(new Response.Proposed(proposal.Context, entry.Term, entry.Index));
        }

        foreach (var peer in _peers.Values) _sender.SendEntries(peer, effects);
    }

    public void ChangeConfiguration(ulong context, Configuration next, Effects effects)
    {
        // Requires a committed entry in this term. Otherwise leaders of two terms could switch to configurations with
        // disjoint quorums (Ongaro 2015).
        var isPossible = HasCommittedInTerm && !_node.IsChangingConfiguration;
        var step = isPossible ? ConfigurationChange.FirstStep(_node.Configuration, next) : null;
        var reason = step is null ? RejectionReason.ChangeNotPossible : CurrentRejectionReason();
        if (reason is not null)
        {
            effects.Responses.Add(new Response.ProposalRejected(context, reason.Value, _node.Self));
            return;
        }

        var entry = AppendConfiguration(step!, effects);
        effects.Responses.Add(new Response.Proposed(context, entry.Term, entry.Index));
    }

    public void Read(IReadOnlyList<ulong> contexts, Effects effects)
    {
        foreach (var context in contexts) _reads.Add(context);
        // Only one round is in flight. Reads that arrive meanwhile are batched into the next.
        if (HasCommittedInTerm && !_reads.HasInFlight) StartReadRound(effects);
    }

    public void Transfer(ReplicaId target, Effects effects)
    {
        if (target == TransferTarget || _node.Configuration.Voters.All(voter => voter.Id != target)) return;
        if (!_peers.TryGetValue(target, out var peer)) return;
        _transfer = new LeadershipTransfer(target, _node.Options.ElectionTicks);
        if (!TryFinishTransfer(peer, effects)) _sender.SendEntries(peer, effects);
    }

    public void Receive(AppendAccepted message, Effects effects)
    {
        if (!TryMarkActive(message, out var peer)) return;
        var hasAdvanced = peer.OnAccepted(message.Match, _node.Commit);
        if (hasAdvanced) AdvanceCommit(effects);
        if (_node.LeaderTerm != this) return;
        _sender.SendEntries(peer, effects);
        _sender.SendCommit(peer, effects);
        if (hasAdvanced) TryFinishTransfer(peer, effects);
    }

    public void Receive(AppendRejected message, Effects effects)
    {
        if (!TryMarkActive(message, out var peer)) return;
        var agreement = _node.Log.FindConflictByTerm(message.HintIndex, message.HintTerm).Index;
        if (peer.OnRejected(message.Rejected, agreement)) _sender.TrySend(peer, sendIfEmpty: true, effects);
    }

    public void Receive(HeartbeatResponse message, Effects effects)
    {
        if (!TryMarkActive(message, out var peer)) return;
        TryFinishTransfer(peer, effects);
        if (message.Round > peer.ConfirmedRound)
        {
            peer.ConfirmedRound = message.Round;
            ConfirmReads(effects);
        }

        if (peer.Match >= _node.Log.LastIndex && peer.SentCommit >= _node.Commit && peer.State != ProgressState.Probe)
        {
            return;
        }

        // The last append may have been lost, so send another. It carries entries only if the window is not full: a
        // follower with a stalled disk still responds to heartbeats, and buffers all that it receives.
        if (!peer.MaySend) _sender.Probe(peer, effects);
        else if (_sender.TrySend(peer, sendIfEmpty: true, effects)) _sender.SendEntries(peer, effects);
    }

    public void SnapshotSent(ReplicaId target, bool delivered) => ProgressOf(target)?.EndSnapshot(delivered);

    public void Loaded(Input.Loaded loaded, Effects effects)
    {
        if (ProgressOf(loaded.Load.Peer) is { } peer) _sender.SendLoaded(peer, loaded, effects);
    }

    public void Unreachable(ReplicaId target) => ProgressOf(target)?.OnUnreachable();

    public void ResetProgress(ReplicaId target)
    {
        if (_peers.ContainsKey(target)) _peers[target] = new Progress(target, _node.Log.LastIndex, _node.Options);
    }

    /// <summary>
    /// Advances the commit index to the highest index that is durable on a quorum. The leader counts only after its own
    /// fsync.
    /// </summary>
    public void AdvanceCommit(Effects effects)
    {
        var reached = new LogIndex(Quorum.Reached(_node.Log.Configuration, MatchOf));
        if (reached <= _node.Commit || _node.Log.TermAt(reached) != _node.Term) return;
        var hadCommitted = HasCommittedInTerm;
        var isChangeCommitted = _node.ConfigurationIndex > _node.Commit && _node.ConfigurationIndex <= reached;
        _node.CommitTo(reached);
        if (isChangeCommitted)
        {
            UntrackRemovedMembers(effects);
            if (!_node.Configuration.IsVoter(_node.Self))
            {
                // The leader's own removal is committed. Send TimeoutNow to the voter with the longest log, so that the
                // cluster does not wait for an election timeout.
                foreach (var peer in _peers.Values) _sender.TrySend(peer, sendIfEmpty: true, effects);
                var successor = _node.Configuration.Voters.Select(voter => _peers[voter.Id]).MaxBy(peer => peer.Match)!;
                effects.Messages.Add(new TimeoutNow(_node.Self, successor.Peer, _node.Term));
                _node.StepDown(effects);
                return;
            }
        }

        LeaveJoint(effects);
        if (!hadCommitted && HasCommittedInTerm && _reads.HasWaiting) StartReadRound(effects);
        foreach (var peer in _peers.Values) _sender.SendCommit(peer, effects);
    }

    /// <summary>
    /// Lowers the compaction index to keep the entries that followers need after receiving a snapshot.
    /// </summary>
    public LogIndex CompactionFloor(LogIndex wanted)
    {
        if (_node.Log.SizeBytes > _node.Options.CatchUpBytesMax) return wanted;
        foreach (var peer in _peers.Values)
        {
            // Otherwise the log could be compacted past the snapshot during a slow transfer, and the follower would
            // never catch up.
            if (peer.IsRecentlyActive && peer.CatchUpFrom < wanted) wanted = peer.CatchUpFrom.Value;
        }

        return wanted;
    }

    /// <summary>Called for each entry that is both committed and durable on this member.</summary>
    public void OnCommitted(Entry entry) => _uncommittedBytes -= entry.SizeBytes;

    public void OnStepDown(Effects effects, ReplicaId? leader) => _reads.RejectAll(effects.Responses, leader);

    private RejectionReason? CurrentRejectionReason()
    {
        if (_transfer is not null) return RejectionReason.Transferring;
        return _uncommittedBytes >= _node.Options.UncommittedBytesMax ? RejectionReason.TooMuchInFlight : null;
    }

    private Entry Append(EntryKind kind, ReadOnlyMemory<byte> data, Configuration? configuration, Effects effects)
    {
        var entry = new Entry(_node.Term, _node.Log.LastIndex.Next, kind, data, configuration);
        _uncommittedBytes += entry.SizeBytes;
        _node.Append(entry, effects);
        return entry;
    }

    private Entry AppendConfiguration(Configuration configuration, Effects effects)
    {
        // Track new members before appending, so that they are sent the entry immediately.
        TrackMembers(configuration);
        var entry = Append(EntryKind.Configuration, default, configuration, effects);
        foreach (var peer in _peers.Values) _sender.SendEntries(peer, effects);
        return entry;
    }

    // The current leader leaves the joint configuration, even if an earlier leader entered it. During a leadership
    // transfer this is left to the transferee, because an entry that it lacks could cost it the election.
    private void LeaveJoint(Effects effects)
    {
        var isDue = _node.Configuration.IsJoint && _node.ConfigurationIndex <= _node.Commit && HasCommittedInTerm;
        if (isDue && _transfer is null) AppendConfiguration(_node.Configuration.AfterJoint, effects);
    }

    // A member that is being removed still receives entries, so that it learns of its removal and stops campaigning.
    private void TrackMembers(Configuration configuration)
    {
        foreach (var member in configuration.Members)
        {
            if (member.Id != _node.Self)
            {
                _peers.TryAdd(member.Id, new Progress(member.Id, _node.Log.LastIndex, _node.Options));
            }
        }
    }

    // Sends one last append without waiting for a response, because a removed member may be down permanently.
    private void UntrackRemovedMembers(Effects effects)
    {
        var members = _node.Configuration.Members.Select(member => member.Id).ToHashSet();
        foreach (var gone in _peers.Values.Where(peer => !members.Contains(peer.Peer)).ToList())
        {
            _sender.TrySend(gone, sendIfEmpty: true, effects);
            _peers.Remove(gone.Peer);
        }
    }

    private bool TryMarkActive(Message message, out Progress peer)
    {
        // A removed member may still send messages.
        if (!_peers.TryGetValue(message.From, out peer!)) return false;
        peer.MarkActive();
        return true;
    }

    private ulong MatchOf(ReplicaId id) =>
        id == _node.Self ? _node.Writes.Durable.Value : ProgressOf(id)?.Match.Value ?? 0;

    // Counting slow followers is safe, because every read and commit needs its own quorum of responses (ADR 1).
    private bool HasActiveQuorum() => HasQuorum(id => IsActive(id) || IsSlow(id));

    private bool HasQuorum(Func<ReplicaId, bool> counts) =>
        Quorum.Tally(_node.Log.Configuration, id => counts(id)) == VoteResult.Won;

    private bool IsActive(ReplicaId id) => id == _node.Self || ProgressOf(id)?.IsRecentlyActive == true;

    private bool IsSlow(ReplicaId id) =>
        ProgressOf(id) is { IsRecentlyActive: false, MayBeSlow: true } && _node.HintOf(id) == PeerHint.Acknowledging;

    private void StartReadRound(Effects effects)
    {
        _reads.StartRound(_node.Commit);
        SendHeartbeats(effects);
        ConfirmReads(effects);
    }

    private void ConfirmReads(Effects effects)
    {
        var confirmed = Quorum.Reached(
            _node.Log.Configuration, id => id == _node.Self ? _reads.Round : ProgressOf(id)?.ConfirmedRound ?? 0);
        _reads.Confirm(confirmed, effects.Responses);
        if (_reads.HasWaiting && !_reads.HasInFlight && HasCommittedInTerm) StartReadRound(effects);
    }

    private void SendHeartbeats(Effects effects)
    {
        foreach (var peer in _peers.Values)
        {
            // Cap the commit index at the follower's match index, because its later entries may conflict.
            var commit = peer.Match < _node.Commit ? peer.Match : _node.Commit;
            effects.Messages.Add(new Heartbeat(_node.Self, peer.Peer, _node.Term, commit, _reads.Round));
        }
    }

    private bool TryFinishTransfer(Progress peer, Effects effects)
    {
        if (TransferTarget != peer.Peer || peer.Match < _node.Log.LastIndex) return false;
        effects.Messages.Add(new TimeoutNow(_node.Self, peer.Peer, _node.Term));
        return true;
    }
}
