using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Tracks pending membership changes and proposes them one at a time. Also proposes the member metadata updates that
/// the leader makes on its own.
/// </summary>
internal sealed class MembershipChanges : IFollowerStatus
{
    // Raft request contexts are shared with proposals and reads, whose counters never reach this bit.
    private const ulong ContextBit = 1UL << 63;

    // The number of forwarded requests whose outcomes are cached for retries. Operators issue only a few per minute.
    private const int CachedOutcomesMax = 256;

    private readonly List<PendingChange> _waiting = [];
    private readonly Dictionary<ulong, PendingChange> _forwarded = [];
    private readonly List<(PendingChange Change, MembershipOutcome Outcome)> _outcomes = [];
    private readonly Dictionary<(ReplicaId, ulong, ulong), MembershipOutcome?> _cachedOutcomes = [];
    private readonly Queue<(ReplicaId, ulong, ulong)> _cacheOrder = new();
    private readonly Queue<LogIndex> _commits = new();
    private readonly RaftNode _node;
    private readonly ReplicaCoreOptions _options;
    private readonly PeerContacts _contacts;
    private readonly StalledMembers _stalled;
    private readonly IReplicaIO _io;
    private readonly ulong _incarnation;
    private readonly bool _tracksDiskIds;
    private PendingChange? _current;
    private PendingChange? _transfer;
    private long _transferDeadlineTick;
    private ulong _currentContext = ContextBit;
    private ulong _nextRequestNumber = 1;
    private long _nowTick;
    private bool _mayStart = true;

    /// <param name="own">
    /// This member's name, disk ID and version level. Null if members have none, as in the simulator.
    /// </param>
    public MembershipChanges(RaftNode node, ReplicaCoreOptions options, PeerInfo? own, ulong incarnation, IReplicaIO io)
    {
        _node = node;
        _options = options;
        _io = io;
        _incarnation = incarnation;
        _tracksDiskIds = own is not null;
        _contacts = new PeerContacts(node.Self, own);
        _stalled = new StalledMembers(node, options, _contacts, io);
        Committed = node.MarkAt(node.Applied).Configuration;
    }

    /// <summary>The latest applied, and therefore committed, configuration.</summary>
    public Configuration Committed { get; private set; }

    public (Term Term, LogIndex Index) NextEntry => (_node.Term, _node.LastIndex.Next);

    public bool TracksDiskIds => _tracksDiskIds;

    public IReadOnlyList<MemberStatus> Members => [.. _node.Configuration.Members.Select(StatusOf)];

    public static bool Owns(ulong context) => (context & ContextBit) != 0;

    public bool IsReachable(ReplicaId member) =>
        _contacts.SilentTicks(member, _nowTick) <= _options.ElectionTicks && !_stalled.Contains(member);

    public bool HasCaughtUp(ReplicaId member)
    {
        var wanted = _commits.Count < _options.ElectionTicks ? _node.Commit : _commits.Peek();
        return _node.MatchOf(member) >= wanted;
    }

    public LogIndex MatchOf(ReplicaId member) => _node.MatchOf(member) ?? LogIndex.Zero;

    public HashSet<ReplicaId> FullDisks => _contacts.FullDisks;

    public void RecordContact(PeerMessage message)
    {
        _contacts.RecordContact(message.From, _nowTick);
        if (message is PeerMessage.Stalled report) _stalled.Receive(report, _nowTick);
    }

    public void RecordPeerInfo(ReplicaId peer, PeerInfo peerInfo) => _contacts.RecordPeerInfo(peer, peerInfo);

    /// <summary>Queues a change requested by a local caller.</summary>
    public void Request(MembershipRequest request, Action<MembershipOutcome> complete) =>
        _waiting.Add(new PendingChange(request, complete, _nowTick + _options.RequestTicks));

    /// <summary>Handles a change forwarded by another member.</summary>
    public void Receive(PeerMessage.MembershipChangeRequest forwardRequest)
    {
        void Respond(MembershipOutcome? outcome) =>
            _io.Send(new PeerMessage.MembershipChangeResponse(
                _node.Self, forwardRequest.From, forwardRequest.Incarnation, forwardRequest.RequestNumber, outcome));
        var number = (forwardRequest.From, forwardRequest.Incarnation, forwardRequest.RequestNumber);
        if (_cachedOutcomes.TryGetValue(number, out var known))
        {
            // A retry, because the response may have been lost. If there is no outcome yet, it is sent later.
            if (known is not null) Respond(known);
        }
        else if (_node.Role == Role.Leader)
        {
            CacheRequest(number);
            Request(forwardRequest.Request, outcome =>
            {
                _cachedOutcomes[number] = outcome;
                Respond(outcome);
            });
        }
        else
        {
            Respond(null);
        }
    }

    public void Receive(PeerMessage.MembershipChangeResponse response)
    {
        if (response.Incarnation != _incarnation || !_forwarded.Remove(response.RequestNumber, out var change)) return;
        if (response.Outcome is { } outcome)
        {
            Resolve(change, outcome);
            return;
        }

        // That member is not the leader. Wait for the next tick, or two members that each consider the other the leader
        // would forward the request endlessly.
        change.ForwardedTo = null;
        _waiting.Add(change);
        _mayStart = false;
    }

    public void Tick()
    {
        _nowTick++;
        _mayStart = true;
        _stalled.Tick(_nowTick);
        _commits.Enqueue(_node.Commit);
        if (_commits.Count > _options.ElectionTicks) _commits.Dequeue();
        foreach (var late in _waiting.Where(change => change.DeadlineTick <= _nowTick).ToList()) GiveUp(late);
        foreach (var (forwardRequest, late) in _forwarded.Where(asked => asked.Value.DeadlineTick <= _nowTick).ToList())
        {
            _forwarded.Remove(forwardRequest);
            Resolve(
                late,
                new MembershipOutcome.Unknown(
                    "the leader did not respond in time; list the members before trying again"));
        }

        foreach (var (forwardRequest, change) in _forwarded.Where(
            asked => _nowTick - asked.Value.ForwardedAtTick >= _options.ResendTicks))
        {
            SendToLeader(forwardRequest, change);
        }

        if (_current is { } current && current.DeadlineTick <= _nowTick)
        {
            _current = null;
            Resolve(
                current,
                new MembershipOutcome.Unknown(
                    "no quorum confirmed the change in time; list the members before trying again"));
        }
    }

    /// <summary>Starts any change that can start. Called once per iteration, after its inputs.</summary>
    public void Advance(Effects effects)
    {
        CheckTransfer();
        if (!_mayStart) return;
        if (_node.Role == Role.Leader) Start(effects);
        else ForwardToLeader();
    }

    /// <summary>Handles the Raft core's response to a change that this member proposed.</summary>
    public void OnRaftResponse(Response response)
    {
        if (_current is null || response.Context != _currentContext) return;
        if (response is Response.Proposed(_, var term, var index))
        {
            _current.Position = (term, index);
            return;
        }

        // The Raft core rejected the change for now, so retry on the next tick. A metadata update is regenerated and
        // need not be requeued.
        if (_current.Request is not null) _waiting.Insert(0, _current);
        _current = null;
        _mayStart = false;
    }

    /// <summary>Called for each applied entry.</summary>
    public void OnApplied(Entry entry)
    {
        if (entry.Kind == EntryKind.Configuration) OnConfigurationCommitted(entry.Configuration!);
        if (_current?.Position is not { } place || entry.Index < place.Index) return;
        var current = _current;
        _current = null;
        if (entry.Index == place.Index && entry.Term == place.Term)
        {
            Resolve(current, new MembershipOutcome.Done(StatusOf(current.Subject!)));
        }
        else
        {
            Resolve(
                current,
                Rejected(
                    MembershipProblem.NoLeader,
                    "the leader changed before the change was confirmed, and it was not applied; try again"));
        }
    }

    /// <summary>Called when a snapshot has replaced the log.</summary>
    public void OnSnapshotInstalled(SnapshotMetadata mark)
    {
        OnConfigurationCommitted(mark.Configuration);
        if (_current?.Position is not { } place || place.Index > mark.Index) return;
        var current = _current;
        _current = null;
        Resolve(
            current,
            new MembershipOutcome.Unknown(
                "the leader changed before the change was confirmed; list the members before trying again"));
    }

    public void Abandon()
    {
        foreach (var change in _waiting) Resolve(
            change, Rejected(MembershipProblem.NoLeader, "the member is stopping"));
        List<PendingChange?> begun = [.. _forwarded.Values, _current, _transfer];
        foreach (var change in begun.OfType<PendingChange>())
        {
            Resolve(change, new MembershipOutcome.Unknown("the member stopped before the change was confirmed"));
        }

        _waiting.Clear();
        _forwarded.Clear();
        _current = null;
        _transfer = null;
        CompleteCallers();
    }

    /// <summary>
    /// Completes the callers. Runs last in an iteration, so that a caller that continues immediately sees the updated
    /// state.
    /// </summary>
    public void CompleteCallers()
    {
        foreach (var (change, outcome) in _outcomes) change.Complete(outcome);
        _outcomes.Clear();
    }

    private static MembershipOutcome Rejected(MembershipProblem problem, string reason) =>
        new MembershipOutcome.Rejected(problem, reason);

    private void Resolve(PendingChange change, MembershipOutcome outcome) => _outcomes.Add((change, outcome));

    // Complete a forwarded removal as soon as it is applied. The leader's response may arrive too late, especially at
    // the removed member.
    private void OnConfigurationCommitted(Configuration committed)
    {
        foreach (var (forwardRequest, change) in _forwarded.ToList())
        {
            if (change.Request is not MembershipRequest.Remove(var gone) || !committed.Removed.Contains(gone)) continue;
            if (MembershipRules.Find(Committed, gone) is not { } member) continue;
            _forwarded.Remove(forwardRequest);
            Resolve(change, new MembershipOutcome.Done(StatusOf(member)));
        }

        Committed = committed;
    }

    private void GiveUp(PendingChange change)
    {
        _waiting.Remove(change);
        Resolve(change, _node.Role == Role.Leader
            ? Rejected(MembershipProblem.ChangeUnderWay, "another membership change is still in progress; try again")
            : Rejected(MembershipProblem.NoLeader, "no leader is known; retry when the members can reach each other"));
    }

    private void ForwardToLeader()
    {
        if (_waiting.Count == 0 || _node.Leader is not { } leader) return;
        foreach (var change in _waiting)
        {
            var forwardRequest = _nextRequestNumber++;
            change.ForwardedTo = leader;
            _forwarded.Add(forwardRequest, change);
            SendToLeader(forwardRequest, change);
        }

        _waiting.Clear();
    }

    // Retry with the same member and request number, which deduplicates it. Another leader would apply it a second
    // time.
    private void SendToLeader(ulong forwardRequest, PendingChange change)
    {
        change.ForwardedAtTick = _nowTick;
        _io.Send(new PeerMessage.MembershipChangeRequest(
            _node.Self, change.ForwardedTo!.Value, _incarnation, forwardRequest, change.Request!));
    }

    private void CacheRequest((ReplicaId, ulong, ulong) number)
    {
        _cachedOutcomes.Add(number, null);
        _cacheOrder.Enqueue(number);
        if (_cacheOrder.Count > CachedOutcomesMax) _cachedOutcomes.Remove(_cacheOrder.Dequeue());
    }

    // Wait until an entry of this term is applied and no configuration is joint. The Raft core would reject the change
    // otherwise.
    private void Start(Effects effects)
    {
        while (_current is null && _transfer is null && _mayStart && _node.IsReady
            && _node.Configuration.OutgoingVoters.IsEmpty && _waiting.Count > 0)
        {
            var change = _waiting[0];
            _waiting.RemoveAt(0);
            if (change.Request is MembershipRequest.MoveLeader(var target)) Transfer(change, target, effects);
            else Decide(change, effects);
        }

        if (_tracksDiskIds && _current is null && _transfer is null && _mayStart && _node.IsReady
            && _node.Configuration.OutgoingVoters.IsEmpty)
        {
            ProposeMemberMetadata(effects);
        }
    }

    private void Decide(PendingChange change, Effects effects)
    {
        switch (MembershipRules.Decide(_node.Configuration, change.Request!, this))
        {
            case MembershipDecision.Reject(var problem, var reason):
                Resolve(change, Rejected(problem, reason));
                break;
            case MembershipDecision.Change(var next, var subject):
                change.Subject = subject;
                Propose(change, next, effects);
                break;
        }
    }

    private void ProposeMemberMetadata(Effects effects)
    {
        // At most once per tick.
        _mayStart = false;
        var present = _node.Configuration;
        var next = MembershipRules.WithMemberMetadata(present, _contacts.PeerInfos, _options);
        if (next == present) return;
        var note = new PendingChange(null, static _ => { }, _nowTick + _options.RequestTicks)
        {
            Subject = present.Voters[0],
        };
        Propose(note, next, effects);
    }

    private void Propose(PendingChange change, Configuration next, Effects effects)
    {
        _current = change;
        _currentContext++;
        _node.Step(new Input.ChangeConfiguration(_currentContext, next), effects);
    }

    private void Transfer(PendingChange change, ReplicaId? target, Effects effects)
    {
        switch (MembershipRules.ChooseTransferee(_node.Configuration, target, _node.Self, this))
        {
            case MembershipDecision.Reject(var problem, var reason):
                Resolve(change, Rejected(problem, reason));
                break;
            case MembershipDecision.Change(_, var subject) when subject.Id == _node.Self:
                Resolve(change, new MembershipOutcome.Done(StatusOf(subject)));
                break;
            case MembershipDecision.Change(_, var subject):
                change.Subject = subject;
                _transfer = change;
                // The Raft core aborts after one election timeout. Allow extra time for the new leader's first message.
                _transferDeadlineTick = _nowTick + (2 * _options.ElectionTicks);
                _node.Step(new Input.Transfer(subject.Id), effects);
                break;
        }
    }

    private void CheckTransfer()
    {
        // Complete a forwarded transfer as soon as the leader changes. The former leader's response may arrive too
        // late.
        if (_node.Leader is { } present && _forwarded.Count > 0)
        {
            foreach (var (forwardRequest, moved)
                in _forwarded.Where(
                    asked =>
                        asked.Value.Request is MembershipRequest.MoveLeader
                            && asked.Value.ForwardedTo != present).ToList())
            {
                _forwarded.Remove(forwardRequest);
                var isWanted = moved.Request is MembershipRequest.MoveLeader(var wanted)
                    && (wanted is null || wanted == present);
                if (isWanted && MembershipRules.Find(_node.Configuration, present) is { } member)
                {
                    Resolve(moved, new MembershipOutcome.Done(StatusOf(member)));
                }
                else Resolve(moved, Rejected(MembershipProblem.BadTransferee, "another member took over"));
            }
        }

        if (_transfer is not { } transfer) return;
        var hasMoved = _node.Leader is { } leader && leader != _node.Self;
        if (!hasMoved && _nowTick < _transferDeadlineTick) return;
        _transfer = null;
        Resolve(transfer, _node.Leader == transfer.Subject!.Id
            ? new MembershipOutcome.Done(StatusOf(transfer.Subject))
            : Rejected(MembershipProblem.BadTransferee, $"{transfer.Subject.Name} did not take over in time"));
    }

    private MemberStatus StatusOf(Member member) => new(
        new MemberId(member.Id.Value), member.Name, member.PeerAddress, RoleOf(member.Id),
        (long?)_node.MatchOf(member.Id)?.Value)
    {
        SilentTicks = _contacts.SilentTicks(member.Id, _nowTick),
        IsAwaited = _node.IsWaitingFor(member.Id),
        IsStalled = _stalled.Contains(member.Id),
        IsDiskFull = FullDisks.Contains(member.Id),
        HasStarted = !_tracksDiskIds || member.DiskId != 0,
        VersionLevel = _contacts.PeerInfos.GetValueOrDefault(member.Id)?.Level,
    };

    private MemberRole RoleOf(ReplicaId id)
    {
        if (id == _node.Leader) return MemberRole.Leader;
        return _node.Configuration.IsVoter(id) ? MemberRole.Follower : MemberRole.Learner;
    }
}
