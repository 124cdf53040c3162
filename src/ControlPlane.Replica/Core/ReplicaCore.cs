using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Messages;
using ControlPlane.Store;

namespace ControlPlane.Replica.Core;

/// <summary>
/// A member without its disk, clock or sockets. Each iteration processes a batch of inputs: step, persist, send, apply,
/// respond.
/// </summary>
/// <remarks>Not thread-safe. The host runs it on the replica loop, and the simulator calls it directly.</remarks>
internal sealed class ReplicaCore
{
    // The maximum size of the proposals in one entry, so that it does not delay heartbeats. A larger proposal gets its
    // own entry.
    private const int EntrySizeBytesMax = 1 << 20;

    // Enough for a large entry of small writes. Beyond this count, proposals no longer wait for the disk.
    private const int HeldProposalsMax = 4_096;

    private readonly ReplicaCoreOptions _options;
    private readonly RaftNode _node;
    private readonly IReplicaIO _io;
    private readonly PendingProposals _proposals;
    private readonly PendingReads _reads;
    private readonly LeaseExpirer _leases;
    private readonly StateHashChecker _comparison;
    private readonly LeaderDisk _disk;
    private readonly SnapshotPolicy _snapshots;
    private readonly LeaderTasks _leaderTasks;
    private readonly MembershipChanges _membership;
    private readonly AddressMoves _moves;
    private readonly Effects _effects = new();
    private readonly List<(PendingProposal Proposal, ProposalOutcome Outcome)> _outcomes = [];
    private readonly Queue<PendingProposal> _toSubmit = new();

    // The batches that became entries in this iteration. An entry's context is its 1-based position in this list.
    private readonly List<List<PendingProposal>> _submittedBatches = [];
    private readonly Dictionary<ulong, (ReplicaId Peer, ulong Incarnation, ulong Ask)> _peerReads = [];
    private readonly List<Action<ReplicaImage?>> _imageRequests = [];
    private readonly MemberId _self;
    private ReplicaState _state;
    private ReceivedSnapshot? _received;
    private volatile MemberProgress _progress = new(0, 0, 0, IsLearner: false);
    private Leadership _leadership;
    private (Configuration Newest, Configuration Committed) _publishedConfiguration;
    private (ReplicaId? Leader, Term Term) _submittedTo;
    private long _nowTick;

    // True if the queued proposals were already deferred once or have waited for a tick. They are not deferred again.
    private bool _isFlushDue;
    private bool _maySendReads = true;

    /// <param name="state">The state of the latest snapshot. The log is applied from there.</param>
    /// <param name="incarnation">
    /// Incremented on every start, to distinguish this member's requests from those of earlier runs.
    /// </param>
    /// <param name="own">
    /// This member's name, disk ID and version level. Null if members have none, as in the simulator.
    /// </param>
    public ReplicaCore(
        ReplicaCoreOptions options, RaftNode node, ReplicaState state, ulong incarnation, IReplicaIO io,
        PeerInfo? own = null)
    {
        _options = options;
        _node = node;
        _state = state;
        _io = io;
        _self = new MemberId(node.Self.Value);
        _proposals = new PendingProposals(_self, incarnation, options);
        _reads = new PendingReads(options);
        _leases = new LeaseExpirer(options);
        _leases.Restart(state.View);
        _membership = new MembershipChanges(node, options, own, incarnation, io);
        _moves = new AddressMoves(node, options);
        _comparison = new StateHashChecker(
            options, node.Self, () => [.. node.Configuration.Members.Select(member => member.Id)], node.Applied,
            io.Send);
        _leaderTasks = new LeaderTasks(
            [_leases, new QuotaAlarm(_self, options.QuotaBytes), new AutoCompactor(options), _comparison]);
        _disk = new LeaderDisk(node, options, io, _membership.FullDisks);
        _snapshots = new SnapshotPolicy(options);
        _leadership = CurrentLeadership();
        io.Publish(state.View);
        io.Publish(_leadership);
        PublishConfiguration();
        _progress = CurrentProgress();
    }

    public RaftNode Node => _node;

    /// <summary>This member's log indexes as of the last iteration. Thread-safe.</summary>
    public MemberProgress Progress => _progress;

    public ReplicaState State => _state;

    /// <summary>Returns a lease's remaining TTL by this member's count. Thread-safe.</summary>
    public TimeSpan? LeaseRemaining(LeaseId lease) => _leases.Remaining(lease);

    public int PendingProposalCount => _proposals.Count;

    /// <summary>Runs one iteration. Ticks must come last in <paramref name="inputs"/>.</summary>
    public void RunIteration(IReadOnlyList<ReplicaInput> inputs)
    {
        foreach (var input in inputs) Handle(input);
        ResubmitOnLeaderChange();
        FlushProposals();
        RequestReadIndex();
        _membership.Advance(_effects);
        _moves.UpdateRoutes();
        if (!_effects.IsEmpty) ExecuteEffects();
        SaveSnapshotIfDue();
        _reads.Complete(_node.Applied, _state.View);
        CompleteCallers();
    }

    /// <summary>Fails all pending requests, because this member is stopping.</summary>
    public void Abandon()
    {
        foreach (var proposal in _proposals.InOrder.ToList())
        {
            _proposals.Remove(proposal);
            proposal.Complete(
                proposal.MayBeInLog
                    ? new ProposalOutcome.Unknown("the member stopped before the write was confirmed")
                    : new ProposalOutcome.NotLeader(null));
        }

        _reads.Abandon();
        _membership.Abandon();
    }

    private void Handle(ReplicaInput input)
    {
        if (_moves.Intercept(input, _effects)) return;
        switch (input)
        {
            case ReplicaInput.Tick:
                Tick();
                break;
            case ReplicaInput.FromPeer(var message):
                Receive(message);
                break;
            case ReplicaInput.Propose(var command, var complete, var term):
                Propose(command, complete, term);
                break;
            case ReplicaInput.FlushProposals:
                _isFlushDue = _toSubmit.Count > 0;
                break;
            case ReplicaInput.Read(var complete):
                _reads.Add(complete, _nowTick);
                break;
            case ReplicaInput.DiskFull(var problem):
                _disk.SetFull(problem);
                break;
            case ReplicaInput.Durable(var number):
                _disk.Durable(number);
                _node.Step(new Input.Persisted(number), _effects);
                break;
            case ReplicaInput.SnapshotSaved(var mark, var sizeBytes):
                Compact(mark, _snapshots.OnSaved(mark.Index, sizeBytes));
                break;
            case ReplicaInput.SnapshotNotSaved:
                _snapshots.OnSaveFailed();
                break;
            case ReplicaInput.SnapshotReceived(var snapshot):
                Install(snapshot);
                break;
            case ReplicaInput.SnapshotSent(var peer, var delivered):
                _node.Step(new Input.SnapshotSent(peer, delivered), _effects);
                break;
            case ReplicaInput.EntriesLoaded(var load, var entries):
                if (entries.Count == 0 && load.From > _node.Snapshot.Index) _snapshots.Request();
                _node.Step(new Input.Loaded(load, entries), _effects);
                break;
            case ReplicaInput.PeerLost(var peer):
                _node.Step(new Input.Unreachable(peer), _effects);
                UpdateHint(peer);
                break;
            case ReplicaInput.Transfer(var target):
                _node.Step(new Input.Transfer(target), _effects);
                break;
            case ReplicaInput.Campaign:
                _node.Step(new Input.Campaign(), _effects);
                break;
            case ReplicaInput.PeerConnected(var peer, var introduction):
                _membership.RecordPeerInfo(peer, introduction);
                break;
            case ReplicaInput.ChangeMembers(var request, var complete):
                _membership.Request(request, complete);
                break;
            case ReplicaInput.CaptureImage(var complete):
                _imageRequests.Add(complete);
                break;
            case ReplicaInput.MoveAnnounced or ReplicaInput.MoveResponded:
            default:
                throw new ArgumentOutOfRangeException(nameof(input), input, null);
        }
    }

    private void Tick()
    {
        _nowTick++;
        _membership.Tick();
        foreach (var member in _node.Configuration.Members) UpdateHint(member.Id);
        if (!_moves.IsHeld) _node.Step(Input.Tick.One, _effects);
        while (_proposals.RemoveExpired(_nowTick) is { } expired) _outcomes.Add((expired, TimeoutOutcome(expired)));
        _reads.Expire(_nowTick);
        _reads.Retry(askedAtTick => _nowTick - askedAtTick >= _options.ResendTicks);
        foreach (var proposal in _proposals.InOrder)
        {
            // Only forwarded proposals can be lost. Those in the local log need no retry.
            if (proposal.SubmittedTo is { } leader && leader != _node.Self
                && _nowTick - proposal.SubmittedAtTick >= _options.ResendTicks)
            {
                Enqueue(proposal);
            }
            else if (proposal.SubmittedTo is null) Enqueue(proposal);
        }

        _disk.Tick(_effects);
        _leaderTasks.Tick(
            _node.IsReady, _state, (due, completed) => Propose(CommandCodec.Encode(due), _ => completed()));
        _isFlushDue = _toSubmit.Count > 0;
        _maySendReads = true;
        _io.Publish(_membership.Members);
    }

    private void UpdateHint(ReplicaId peer)
    {
        if (peer == _node.Self) return;
        var hint = _io.HintOf(peer);
        if (hint != _node.HintOf(peer)) _node.Step(new Input.Hint(peer, hint), _effects);
    }

    private ProposalOutcome TimeoutOutcome(PendingProposal proposal) => proposal.MayBeInLog
        ? new ProposalOutcome.Unknown("no quorum confirmed the write in time; read before retrying")
        : new ProposalOutcome.NotLeader(ToMember(_node.Leader));

    private void Propose(ReadOnlyMemory<byte> command, Action<ProposalOutcome> complete, Term? term = null)
    {
        if (_proposals.FindExceededLimit(command.Length) is { } exceeded)
        {
            complete(new ProposalOutcome.Rejected(exceeded));
            return;
        }

        if (_disk.Problem is { } full)
        {
            complete(new ProposalOutcome.Rejected($"the leader's disk is full: {full}"));
            return;
        }

        Enqueue(_proposals.Add(command, complete, _nowTick, term));
    }

    private void Receive(PeerMessage message)
    {
        _membership.RecordContact(message);
        switch (message)
        {
            case PeerMessage.Consensus(var consensus):
                _node.Step(new Input.Receive(consensus), _effects);
                break;
            case PeerMessage.Forward forward:
                Receive(forward);
                break;
            case PeerMessage.ForwardRejected rejected when rejected.Incarnation == _proposals.Incarnation:
                // Resend on the next tick, to whichever member is the leader then. Otherwise two members that each
                // consider the other the leader would forward it endlessly.
                foreach (var sequence in rejected.Sequences)
                {
                    if (_proposals.Find(sequence) is { } proposal && proposal.SubmittedTo == rejected.From)
                    {
                        proposal.SubmittedTo = null;
                    }
                }

                break;
            case PeerMessage.ReadIndexRequest request:
                var context = _reads.NextRequestNumber();
                _peerReads.Add(context, (request.From, request.Incarnation, request.RequestNumber));
                _node.Step(new Input.Read([context]), _effects);
                break;
            case PeerMessage.ReadIndexResponse response when response.Incarnation == _proposals.Incarnation:
                if (response.Index is { } index) _reads.OnReadIndex(response.RequestNumber, index);
                else RejectRead(response.RequestNumber);
                break;
            case PeerMessage.MembershipChangeRequest request:
                _membership.Receive(request);
                break;
            case PeerMessage.MembershipChangeResponse response:
                _membership.Receive(response);
                break;
            case PeerMessage.DiskFull full:
                _disk.OnDiskFull(full);
                break;
            case PeerMessage.HashRequest request:
                _comparison.Receive(request, _state);
                break;
            case PeerMessage.HashResponse response:
                _comparison.Receive(response);
                break;
            case PeerMessage.HashMismatch differs:
                _comparison.Receive(differs);
                break;
            case PeerMessage.Ping or PeerMessage.Stalled: // RecordContact handles these.
                break;
        }
    }

    private void Receive(PeerMessage.Forward forward)
    {
        if (_node.Role != Role.Leader)
        {
            _io.Send(new PeerMessage.ForwardRejected(_node.Self, forward.From, forward.Incarnation, forward.Sequences));
            return;
        }

        // Do not report a rejection for too much in flight. The sender's retry timeout provides the backoff.
        _node.Step(new Input.Propose([new Proposal(0, forward.Payload)]), _effects);
    }

    private void Install(ReceivedSnapshot snapshot)
    {
        _node.Step(new Input.Receive(snapshot.Message), _effects);
        if (ReferenceEquals(_effects.Install, snapshot.Message.Snapshot)) _received = snapshot;
    }

    /// <summary>
    /// Resubmits all pending proposals after a leader change, since the former leader may have lost them. Each is still
    /// applied only once.
    /// </summary>
    private void ResubmitOnLeaderChange()
    {
        var now = (_node.Leader, _node.Term);
        if (now == _submittedTo) return;
        _submittedTo = now;
        if (now.Leader is null) return;
        foreach (var proposal in _proposals.InOrder.Where(proposal => proposal.SubmittedTo is not null))
        {
            Enqueue(proposal);
        }

        _reads.Retry(_ => true);
        _maySendReads = true;
    }

    private void Enqueue(PendingProposal proposal)
    {
        proposal.SubmittedTo = null;
        if (proposal.IsQueued) return;
        proposal.IsQueued = true;
        _toSubmit.Enqueue(proposal);
    }

    /// <summary>
    /// Batches all queued proposals into one entry, so that the log, the disk and the peers handle one item per
    /// iteration (ADR 16).
    /// </summary>
    private void FlushProposals()
    {
        if (_toSubmit.Count == 0 || _node.Leader is not { } leader) return;
        // While a local write is in flight, another entry would only queue behind it. Wait, so that later proposals
        // share the next entry.
        if (leader == _node.Self && _node.Durable < _node.LastIndex && _toSubmit.Count < HeldProposalsMax) return;
        if (!_isFlushDue && _toSubmit.Count < HeldProposalsMax && _io.TryDeferFlush()) return;
        _isFlushDue = false;
        var batch = new List<PendingProposal>(_toSubmit.Count);
        var sizeBytes = 0;
        while (_toSubmit.TryDequeue(out var proposal))
        {
            proposal.IsQueued = false;
            if (!_proposals.IsPending(proposal)) continue;
            if (proposal.Term is { } term && (leader != _node.Self || term != _node.Term))
            {
                _proposals.Remove(proposal);
                var outcome = proposal.MayBeInLog ? TimeoutOutcome(proposal) : new ProposalOutcome.Fenced();
                _outcomes.Add((proposal, outcome));
                continue;
            }

            if (batch.Count > 0 && sizeBytes + proposal.Command.Length > EntrySizeBytesMax)
            {
                FlushProposals(leader, batch);
                batch = [];
                sizeBytes = 0;
            }

            proposal.SubmittedTo = leader;
            proposal.SubmittedAtTick = _nowTick;
            batch.Add(proposal);
            sizeBytes += proposal.Command.Length;
        }

        if (batch.Count > 0) FlushProposals(leader, batch);
    }

    private void FlushProposals(ReplicaId leader, List<PendingProposal> batch)
    {
        var commands = new NumberedCommand[batch.Count];
        for (var i = 0; i < commands.Length; i++)
        {
            commands[i] = new NumberedCommand(batch[i].Sequence, batch[i].Command);
        }

        var payload = ProposalCodec.Encode(_self, _proposals.Incarnation, _proposals.Oldest, commands);
        if (leader == _node.Self)
        {
            _submittedBatches.Add(batch);
            _node.Step(new Input.Propose([new Proposal((ulong)_submittedBatches.Count, payload)]), _effects);
            return;
        }

        foreach (var proposal in batch) proposal.MayBeInLog = true;
        _io.Send(
            new PeerMessage.Forward(
                _node.Self, leader, _proposals.Incarnation, [.. batch.Select(proposal => proposal.Sequence)], payload));
    }

    private void RequestReadIndex()
    {
        if (!_maySendReads || !_reads.HasWaiting || _node.Leader is not { } leader) return;
        var request = _reads.StartBatch(_nowTick);
        if (leader == _node.Self) _node.Step(new Input.Read([request]), _effects);
        else _io.Send(new PeerMessage.ReadIndexRequest(_node.Self, leader, _proposals.Incarnation, request));
    }

    private void ExecuteEffects()
    {
        if (_effects.WriteNumber != 0)
        {
            _disk.Written(_effects.WriteNumber);
            _io.Persist(
                new LogWrite(
                    _effects.WriteNumber, _effects.HardState, _effects.Install is null ? null : _received,
                    [.. _effects.Entries]));
        }

        Outbox.Send(_effects.Messages, _io);
        foreach (var load in _effects.Loads) _io.LoadEntries(load);
        Apply();
        HandleResponses([.. _effects.Responses]);
        _effects.Clear();
        _submittedBatches.Clear();
    }

    private void Apply()
    {
        if (_effects.Install is not null)
        {
            Invariant.That(_received is not null);
            _state = _received.State;
            _received = null;
            _leases.Restart(_state.View);
            _membership.OnSnapshotInstalled(_effects.Install);
            _comparison.Restart(_effects.Install.Index);
            _snapshots.Restart();
            _io.Publish(_state.View);
        }

        if (_effects.Committed.Count == 0) return;
        foreach (var entry in _effects.Committed)
        {
            _snapshots.OnApplied(entry.Index, entry.SizeBytes);
            _membership.OnApplied(entry);
            foreach (var (id, result) in _state.Apply(entry))
            {
                if (_proposals.Remove(id) is { } proposal)
                {
                    _outcomes.Add((proposal, new ProposalOutcome.Committed(result)));
                }
            }

            _comparison.OnApplied(entry.Index, _state);
        }

        foreach (var lease in _state.TouchedLeases) _leases.Track(lease, _state.View.GetLease(lease));
        _state.ClearTouchedLeases();
        _io.Publish(_state.View);
    }

    private void HandleResponses(IReadOnlyList<Response> responses)
    {
        foreach (var response in responses)
        {
            switch (response)
            {
                case var change when MembershipChanges.Owns(change.Context):
                    _membership.OnRaftResponse(change);
                    break;
                case Response.Proposed(var context, _, _):
                    foreach (var proposal in SubmittedBatch(context)) proposal.MayBeInLog = true;
                    break;
                case Response.ProposalRejected(var context, var reason, _):
                    foreach (var proposal in SubmittedBatch(context)) Reject(proposal, reason);
                    break;
                case Response.ReadReady(var context, var index):
                    if (_peerReads.Remove(context, out var requester)) Reply(requester, index);
                    else _reads.OnReadIndex(context, index);
                    break;
                case Response.ReadRejected(var context, _):
                    if (_peerReads.Remove(context, out var rejectedRequester)) Reply(rejectedRequester, null);
                    else RejectRead(context);
                    break;
            }
        }
    }

    // Forwarded proposals have no context. Their origins see them when they are applied.
    private List<PendingProposal> SubmittedBatch(ulong context) =>
        context == 0 || context > (ulong)_submittedBatches.Count ? [] : _submittedBatches[(int)context - 1];

    private void Reject(PendingProposal proposal, RejectionReason reason)
    {
        proposal.SubmittedTo = null;
        if (reason != RejectionReason.TooMuchInFlight || proposal.MayBeInLog) return;
        _proposals.Remove(proposal);
        var outcome = new ProposalOutcome.Rejected("too many bytes are waiting to be committed; retry later");
        _outcomes.Add((proposal, outcome));
    }

    // The leader would reject it again, so wait for the next tick.
    private void RejectRead(ulong request)
    {
        _reads.OnRejected(request);
        _maySendReads = false;
    }

    private void Reply((ReplicaId Peer, ulong Incarnation, ulong Ask) requester, LogIndex? index) =>
        _io.Send(
            new PeerMessage.ReadIndexResponse(_node.Self, requester.Peer, requester.Incarnation, requester.Ask, index));

    // Checked in every iteration: a snapshot may have become due while the last one was being written, and no further
    // entry may arrive.
    private void SaveSnapshotIfDue()
    {
        if (!_snapshots.IsDue) return;
        _snapshots.OnSaveStarted();
        _io.SaveSnapshot(_state.CaptureImage(_node.MarkAt(_node.Applied)));
    }

    private void Compact(SnapshotMetadata saved, LogIndex compactTo)
    {
        // Keep the WAL from the older of the two snapshots on, so that recovery can use that one if the latest is
        // corrupt.
        var older = saved.Index < _node.Snapshot.Index ? saved.Index : _node.Snapshot.Index;
        _node.Step(new Input.SnapshotTaken(saved, compactTo), _effects);
        _io.CompactLog(older < _node.CompactedTo ? older : _node.CompactedTo);
    }

    private void CompleteCallers()
    {
        var leadership = CurrentLeadership();
        if (leadership != _leadership)
        {
            _leadership = leadership;
            _io.Publish(leadership);
            _io.Publish(_membership.Members);
        }

        PublishConfiguration();
        _progress = CurrentProgress();
        // At this point the state matches the Raft core's applied index. Earlier in the iteration it may lag.
        foreach (var complete in _imageRequests) complete(_state.CaptureImage(_node.MarkAt(_node.Applied)));
        _imageRequests.Clear();

        // Complete callers last, so that one that continues immediately sees the updated state.
        foreach (var (proposal, outcome) in _outcomes) proposal.Complete(outcome);
        _outcomes.Clear();
        _membership.CompleteCallers();
    }

    // Keep the same object if nothing changed, such as after a heartbeat.
    private MemberProgress CurrentProgress()
    {
        var now = new MemberProgress(
            (long)_node.LastIndex.Value, (long)_node.Commit.Value, (long)_node.Applied.Value,
            !_node.Configuration.IsVoter(_node.Self));
        return now == _progress ? _progress : now;
    }

    private Leadership CurrentLeadership() => new(_self, ToMember(_node.Leader), (long)_node.Term.Value, _node.IsReady);

    private void PublishConfiguration()
    {
        if (ReferenceEquals(_publishedConfiguration.Newest, _node.Configuration)
            && ReferenceEquals(_publishedConfiguration.Committed, _membership.Committed)) return;
        _publishedConfiguration = (_node.Configuration, _membership.Committed);
        _io.OnConfigurationChanged(_node.Configuration, _membership.Committed);
        _io.Publish(_membership.Members);
    }

    private static MemberId? ToMember(ReplicaId? id) => id is { } known ? new MemberId(known.Value) : null;
}
