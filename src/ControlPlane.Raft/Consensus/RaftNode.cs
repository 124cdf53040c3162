using ControlPlane.Raft.Durability;
using ControlPlane.Raft.Elections;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Steps;

namespace ControlPlane.Raft.Consensus;

public enum Role
{
    Follower,

    /// <summary>Runs a pre-vote to check whether it could win an election. Its term is not incremented yet.</summary>
    PreCandidate,
    Candidate,
    Leader,
}

/// <summary>
/// One member of a Raft cluster: a deterministic state machine that maps inputs to effects. It uses no clock, random
/// source, disk or network.
/// </summary>
/// <remarks>
/// Not thread-safe. "Raft §n" refers to Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm".
/// Ongaro's thesis describes pre-vote (§9.6), leadership transfer (§3.10), ReadIndex (§6.4) and writing to the leader's
/// disk in parallel (§10.2.1).
/// </remarks>
public sealed partial class RaftNode
{
    private readonly ElectionTimer _electionTimer;
    private VoteTally? _votes;

    /// <param name="options">This member's settings.</param>
    /// <param name="hardState">The last persisted term and vote.</param>
    /// <param name="snapshot">
    /// The latest durable snapshot, or index 0 with the initial configuration if there is none. The driver restores its
    /// state.
    /// </param>
    /// <param name="entries">The durable entries after <paramref name="logBase"/>, in order.</param>
    /// <param name="logBase">
    /// The start of the log if it precedes the snapshot. Null if the log starts at the snapshot.
    /// </param>
    public RaftNode(
        RaftOptions options, HardState hardState, SnapshotMetadata snapshot, IEnumerable<Entry> entries,
        SnapshotMetadata? logBase = null)
    {
        Options = options;
        HardState = hardState;
        Snapshot = snapshot;
        var start = logBase ?? snapshot;
        Invariant.That(start.Index <= snapshot.Index);
        Log = new RaftLog(start.Index, start.Term, start.Configuration);
        foreach (var entry in entries)
        {
            Log.Append(entry);
            if (entry.Index <= snapshot.Index) Log.OnApplied(entry, options.CachedBytesMax);
        }

        Invariant.That(Log.LastIndex >= snapshot.Index);
        Writes = new WriteTracker(Log.LastIndex);
        Commit = snapshot.Index;
        Applied = snapshot.Index;
        _electionTimer = new ElectionTimer(options);
    }

    public ReplicaId Self => Options.Self;

    public Role Role { get; private set; }

    public Term Term => HardState.Term;

    public HardState HardState { get; private set; }

    /// <summary>The leader of the current term, or null if it is unknown.</summary>
    public ReplicaId? Leader { get; private set; }

    /// <summary>The commit index. Entries up to it are replicated on a quorum and never change.</summary>
    public LogIndex Commit { get; private set; }

    /// <summary>
    /// The last index that was returned in <see cref="Effects.Committed"/> or is covered by the snapshot.
    /// </summary>
    public LogIndex Applied { get; private set; }

    /// <summary>The last index that is durable on this member.</summary>
    public LogIndex Durable => Writes.Durable;

    public LogIndex LastIndex => Log.LastIndex;

    /// <summary>The index of the last compacted entry.</summary>
    public LogIndex CompactedTo => Log.Base;

    /// <summary>The latest snapshot. It is sent to followers that are too far behind.</summary>
    public SnapshotMetadata Snapshot { get; private set; }

    /// <summary>The latest configuration in the log, committed or not.</summary>
    public Configuration Configuration => Log.Configuration;

    /// <summary>
    /// The index at which <see cref="Configuration"/> took effect, or 0 for the initial configuration.
    /// </summary>
    public LogIndex ConfigurationIndex => Log.ConfigurationIndex;

    /// <summary>
    /// The latest configuration known to be committed. Differs from <see cref="Configuration"/> while a change can
    /// still be truncated from the log.
    /// </summary>
    public Configuration CommittedConfiguration => Log.ConfigurationAt(Commit);

    /// <summary>
    /// True while a configuration change is uncommitted or joint. Further changes are rejected meanwhile.
    /// </summary>
    public bool IsChangingConfiguration => Log.ConfigurationIndex > Commit || Configuration.IsJoint;

    /// <summary>
    /// The target of the pending leadership transfer, or null. If it becomes null while <see cref="Role"/> is
    /// unchanged, the transfer has failed.
    /// </summary>
    public ReplicaId? TransferTarget => LeaderTerm?.TransferTarget;

    /// <summary>
    /// True on a leader that has applied an entry of its own term, and therefore every earlier committed entry.
    /// </summary>
    public bool IsReady => LeaderTerm is not null && Applied >= LeaderTerm.FirstIndex;

    /// <summary>
    /// True once a leader has shown that this member acknowledged entries that it lacks, so its disk went back in time.
    /// It may also have forgotten votes, and ignores all further input.
    /// </summary>
    public bool HasLostEntries { get; private set; }

    internal RaftOptions Options { get; }

    internal RaftLog Log { get; }

    internal WriteTracker Writes { get; }

    internal LeaderTerm? LeaderTerm { get; private set; }

    /// <summary>
    /// Returns the metadata for a snapshot taken after <paramref name="index"/>, which must not be compacted.
    /// </summary>
    public SnapshotMetadata MarkAt(LogIndex index) => new(index, Log.TermAt(index)!.Value, Log.ConfigurationAt(index));

    /// <summary>Returns the term of an entry, or null if the entry is compacted or past the end of the log.</summary>
    public Term? TermAt(LogIndex index) => Log.TermAt(index);

    /// <summary>
    /// Returns a follower's match index, or null if this member is not the leader or the peer is unknown.
    /// </summary>
    public LogIndex? MatchOf(ReplicaId peer) =>
        peer == Self && LeaderTerm is not null ? Writes.Durable : LeaderTerm?.ProgressOf(peer)?.Match;

    /// <summary>Processes one input and appends the resulting work to <paramref name="effects"/>.</summary>
    public void Step(Input input, Effects effects)
    {
        if (HasLostEntries) return;
        switch (input)
        {
            case Input.Tick:
                Tick(effects);
                break;
            case Input.Receive(var message):
                Receive(message, effects);
                break;
            case Input.Propose(var proposals):
                if (LeaderTerm is not null) LeaderTerm.Propose(proposals, effects);
                else foreach (var proposal in proposals)
                {
                    effects.Responses.Add(
                        new Response.ProposalRejected(proposal.Context, RejectionReason.NotLeader, Leader));
                }

                break;
            case Input.Read(var contexts):
                if (LeaderTerm is not null) LeaderTerm.Read(contexts, effects);
                else foreach (var context in contexts) effects.Responses.Add(
                    new Response.ReadRejected(context, Leader));
                break;
            case Input.Persisted(var writeNumber):
                Writes.Complete(writeNumber);
                LeaderTerm?.AdvanceCommit(effects);
                break;
            case Input.SnapshotTaken(var snapshot, var compactTo):
                Compact(snapshot, compactTo);
                break;
            case Input.SnapshotSent(var peer, var delivered):
                LeaderTerm?.SnapshotSent(peer, delivered);
                break;
            case Input.Loaded loaded:
                LeaderTerm?.Loaded(loaded, effects);
                break;
            case Input.Unreachable(var peer):
                LeaderTerm?.Unreachable(peer);
                break;
            case Input.ResetProgress(var peer):
                LeaderTerm?.ResetProgress(peer);
                break;
            case Input.Transfer(var target):
                LeaderTerm?.Transfer(target, effects);
                break;
            case Input.ChangeConfiguration(var context, var next):
                if (LeaderTerm is not null) LeaderTerm.ChangeConfiguration(context, next, effects);
                else effects.Responses.Add(new Response.ProposalRejected(context, RejectionReason.NotLeader, Leader));
                break;
            case Input.Hint(var peer, var hint):
                SetHint(peer, hint, effects);
                break;
            case Input.Campaign:
                if (LeaderTerm is null) StartPreVote(effects);
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(input), input, null);
        }

        ReleaseDurableMessages(effects);
        EmitCommitted(effects);
    }

    internal void Append(Entry entry, Effects effects)
    {
        Log.Append(entry);
        effects.Entries.Add(entry);
        Writes.Open(effects);
        Writes.Extend(entry.Index);
    }

    internal void CommitTo(LogIndex index)
    {
        Invariant.That(index >= Commit);
        Invariant.That(index <= Log.LastIndex);
        Commit = index;
    }

    /// <summary>
    /// Steps down without changing the term, because the quorum is inactive or this member was removed.
    /// </summary>
    internal void StepDown(Effects effects) => BecomeFollower(Term, null, effects);

    private void Tick(Effects effects)
    {
        if (LeaderTerm is not null) LeaderTerm.Tick(effects);
        else TickElectionTimer(effects);
    }

    private void StartPreVote(Effects effects)
    {
        // A member whose removal is not known to be committed may have the only log that can win an election. It
        // campaigns without counting its own vote (thesis §4.2.2).
        if (!Log.ConfigurationsFrom(Commit).Any(configuration => configuration.IsVoter(Self)))
        {
            _electionTimer.ResetRandomized();
            return;
        }

        if (Log.Configuration.IsSoleVoter(Self))
        {
            Campaign(isTransfer: false, effects);
            return;
        }

        Role = Role.PreCandidate;
        Leader = null;
        _electionTimer.ResetRandomized();
        _votes = new VoteTally();
        _votes.Record(Self, granted: true);
        foreach (var peer in OtherVoters()) effects.Messages.Add(PreVoteRequestTo(peer));
    }

    private PreVoteRequest PreVoteRequestTo(ReplicaId peer) => new(Self, peer, Term.Next, Log.LastIndex, Log.LastTerm);

    private void Campaign(bool isTransfer, Effects effects)
    {
        Role = Role.Candidate;
        Leader = null;
        _electionTimer.ResetRandomized();
        _votes = new VoteTally();
        Persist(new HardState(Term.Next, Self), effects);
        // Vote requests also wait for the fsync. A candidate that lost its term and the tail of its log in a crash
        // could otherwise count votes that were granted to the longer log.
        foreach (var peer in OtherVoters())
        {
            Writes.SendWhenDurable(new VoteRequest(Self, peer, Term, Log.LastIndex, Log.LastTerm, isTransfer));
        }

        Writes.SendWhenDurable(new VoteResponse(Self, Self, Term, Granted: true));
    }

    private void Receive(Message message, Effects effects)
    {
        Invariant.That(message.To == Self);
        ForgetLeaderIfItCampaigns(message);
        if (ShouldIgnore(message)) return;
        if (message.Term > Term)
        {
            if (message is not (PreVoteRequest or PreVoteResponse { Granted: true }))
            {
                BecomeFollower(
                    message.Term, message is Messages.Append or Heartbeat or InstallSnapshot ? message.From : null,
                    effects);
            }
        }
        else if (message.Term < Term)
        {
            RespondToStaleTerm(message, effects);
            return;
        }

        switch (message)
        {
            case PreVoteRequest request:
                Receive(request, effects);
                break;
            case PreVoteResponse response:
                Receive(response, effects);
                break;
            case VoteRequest request:
                Receive(request, effects);
                break;
            case VoteResponse response:
                Receive(response, effects);
                break;
            case Append append:
                AcceptLeader(append);
                Receive(append, effects);
                break;
            // The leader caps the commit index at what this member has acknowledged in this term.
            case Heartbeat heartbeat when heartbeat.Commit > Log.LastIndex:
                HasLostEntries = true;
                break;
            case Heartbeat heartbeat:
                AcceptLeader(heartbeat);
                CommitTo(Earliest(heartbeat.Commit, Log.LastIndex, atLeast: Commit));
                effects.Messages.Add(new HeartbeatResponse(Self, heartbeat.From, Term, heartbeat.Round));
                break;
            case InstallSnapshot install:
                AcceptLeader(install);
                Receive(install, effects);
                break;
            case AppendAccepted accepted:
                LeaderTerm?.Receive(accepted, effects);
                break;
            case AppendRejected rejected:
                LeaderTerm?.Receive(rejected, effects);
                break;
            case HeartbeatResponse response:
                LeaderTerm?.Receive(response, effects);
                break;
            case TimeoutNow:
                if (LeaderTerm is null && Log.Configuration.IsVoter(Self)) Campaign(isTransfer: true, effects);
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(message), message, null);
        }
    }

    /// <summary>
    /// Returns true for vote requests that arrive while a leader is active, which prevents disruption by members that
    /// cannot reach it (thesis §4.2.3).
    /// </summary>
    private bool ShouldIgnore(Message message) => message switch
    {
        // The leader's last message can arrive between a candidate's pre-vote and its vote, which it does not repeat.
        VoteRequest when LeaderHint == PeerHint.Exited => false,

        // The candidate that has this member's vote in the current term may retry, because the response may have been
        // lost. This exception does not extend to the next term.
        VoteRequest { IsTransfer: false } => message.Term >= Term
            && (
                LeaderTerm is not null
                    || (_electionTimer.HasRecentLeader && !(message.Term == Term && HardState.Vote == message.From))),
        PreVoteRequest => message.Term > Term && (LeaderTerm is not null || _electionTimer.HasRecentLeader),
        _ => false,
    };

    private void RespondToStaleTerm(Message message, Effects effects)
    {
        switch (message)
        {
            case Messages.Append or Heartbeat or InstallSnapshot:
                // Reveal the higher term. Otherwise this member could never rejoin, because the leader ignores its vote
                // requests.
                effects.Messages.Add(new HeartbeatResponse(Self, message.From, Term, Round: 0));
                break;
            case PreVoteRequest:
                effects.Messages.Add(new PreVoteResponse(Self, message.From, Term, Granted: false));
                break;
            default:
                // No other stale message gets a response.
                break;
        }
    }

    private void Receive(PreVoteRequest request, Effects effects)
    {
        var isPreferred = BreakTie(request, effects);
        var isGranted = isPreferred && request.Term > Term && Log.IsUpToDate(request.LastTerm, request.LastIndex);
        effects.Messages.Add(new PreVoteResponse(Self, request.From, isGranted ? request.Term : Term, isGranted));
    }

    private void Receive(PreVoteResponse response, Effects effects)
    {
        if (Role != Role.PreCandidate || response.Term != (response.Granted ? Term.Next : Term)) return;
        _votes!.Record(response.From, response.Granted);
        var verdict = _votes.Count(Log.Configuration);
        if (verdict == VoteResult.Won) Campaign(isTransfer: false, effects);
        if (verdict == VoteResult.Lost) BecomeFollower(Term, null, effects);
    }

    private void Receive(VoteRequest request, Effects effects)
    {
        // Do not check that the candidate is in the configuration: this member's may be older than the candidate's.
        var isFree = HardState.Vote == request.From || (HardState.Vote is null && Leader is null);
        var isGranted = isFree && Log.IsUpToDate(request.LastTerm, request.LastIndex);
        if (!isGranted)
        {
            effects.Messages.Add(new VoteResponse(Self, request.From, Term, Granted: false));
            return;
        }

        // Persist before responding: a vote lost in a crash could elect two leaders in one term (Raft §5.2).
        if (HardState.Vote is null) Persist(HardState with { Vote = request.From }, effects);
        _electionTimer.Restart();
        Writes.SendWhenDurable(new VoteResponse(Self, request.From, Term, Granted: true));
    }

    private void Receive(VoteResponse response, Effects effects)
    {
        if (Role != Role.Candidate) return;
        _votes!.Record(response.From, response.Granted);
        var verdict = _votes.Count(Log.Configuration);
        if (verdict == VoteResult.Won) BecomeLeader(effects);
        if (verdict == VoteResult.Lost) BecomeFollower(Term, null, effects);
    }

    /// <summary>Recognizes the sender as the leader of the current term.</summary>
    private void AcceptLeader(Message fromLeader)
    {
        Invariant.That(LeaderTerm is null);
        Invariant.That(Leader is null || Leader == fromLeader.From);
        Role = Role.Follower;
        Leader = fromLeader.From;
        _votes = null;
        _failover = null;
        _electionTimer.OnLeaderContact(Term);
    }

    private void Receive(Append append, Effects effects)
    {
        if (append.PreviousIndex < Commit)
        {
            // A stale message. Both logs match up to the commit index, so report that index.
            Writes.SendWhenDurable(new AppendAccepted(Self, append.From, Term, Commit));
            return;
        }

        if (Log.TermAt(append.PreviousIndex) != append.PreviousTerm)
        {
            var (hintIndex, hintTerm) = Log.FindConflictByTerm(append.PreviousIndex, append.PreviousTerm);
            // A rejection makes no durability claim, so it does not wait for the fsync.
            effects.Messages.Add(
                new AppendRejected(Self, append.From, Term, append.PreviousIndex, hintIndex, hintTerm));
            return;
        }

        foreach (var entry in append.Entries)
        {
            // Truncate only on a real conflict: a delayed, shorter append must not remove entries that a later one
            // added (Raft §5.3).
            if (Log.TermAt(entry.Index) == entry.Term) continue;
            if (entry.Index <= Log.LastIndex) TruncateFrom(entry.Index, effects);
            Append(entry, effects);
        }

        var last = new LogIndex(append.PreviousIndex.Value + (ulong)append.Entries.Count);
        CommitTo(Earliest(append.Commit, last, atLeast: Commit));
        Writes.SendWhenDurable(new AppendAccepted(Self, append.From, Term, last));
    }

    private void Receive(InstallSnapshot install, Effects effects)
    {
        var snapshot = install.Snapshot;
        if (snapshot.Index <= Commit)
        {
            Writes.SendWhenDurable(new AppendAccepted(Self, install.From, Term, Commit));
            return;
        }

        if (Log.TermAt(snapshot.Index) == snapshot.Term)
        {
            // The log already contains the snapshot's entries. Only the commit index was behind.
            CommitTo(snapshot.Index);
            Writes.SendWhenDurable(new AppendAccepted(Self, install.From, Term, snapshot.Index));
            return;
        }

        effects.Entries.Clear();
        effects.Committed.Clear();
        effects.Install = snapshot;
        Writes.Open(effects);
        Writes.Reset(snapshot.Index);
        Log.ResetTo(snapshot);
        Snapshot = snapshot;
        Commit = snapshot.Index;
        Applied = snapshot.Index;
        Writes.SendWhenDurable(new AppendAccepted(Self, install.From, Term, snapshot.Index));
    }

    private void TruncateFrom(LogIndex index, Effects effects)
    {
        Invariant.That(index > Commit);
        Log.TruncateFrom(index);
        Writes.Open(effects);
        Writes.Truncate(index);
        effects.Entries.RemoveAll(entry => entry.Index >= index);
    }

    private void BecomeFollower(Term term, ReplicaId? leader, Effects effects)
    {
        Invariant.That(term >= Term);
        if (term > Term) Persist(new HardState(term, null), effects);
        Role = Role.Follower;
        Leader = leader;
        _votes = null;
        _electionTimer.ResetRandomized();
        var ended = LeaderTerm;
        LeaderTerm = null;
        ended?.OnStepDown(effects, leader);
    }

    private void BecomeLeader(Effects effects)
    {
        Role = Role.Leader;
        Leader = Self;
        _votes = null;
        _electionTimer.ForgetLeader();
        LeaderTerm = new LeaderTerm(this, effects);
    }

    private void Compact(SnapshotMetadata snapshot, LogIndex compactTo)
    {
        Invariant.That(snapshot.Index <= Applied);
        if (snapshot.Index > Snapshot.Index) Snapshot = snapshot;
        var floor = compactTo < Snapshot.Index ? compactTo : Snapshot.Index;
        Log.CompactTo(LeaderTerm?.CompactionFloor(floor) ?? floor);
    }

    private void Persist(HardState hardState, Effects effects)
    {
        HardState = hardState;
        effects.HardState = hardState;
        Writes.Open(effects);
    }

    private void ReleaseDurableMessages(Effects effects)
    {
        while (Writes.TryRelease(out var message))
        {
            if (message.To != Self) effects.Messages.Add(message);
            else if (message.Term == Term) Receive(message, effects);
        }
    }

    private void EmitCommitted(Effects effects)
    {
        // Apply only entries that are durable locally. "Applied" then means the same on every member, and a restart
        // never rolls back past an acknowledged write.
        var last = Commit < Writes.Durable ? Commit : Writes.Durable;
        while (Applied < last)
        {
            Applied = Applied.Next;
            var entry = Log[Applied];
            effects.Committed.Add(entry);
            LeaderTerm?.OnCommitted(entry);
            Log.OnApplied(entry, Options.CachedBytesMax);
        }
    }

    private IEnumerable<ReplicaId> OtherVoters() =>
        Log.Configuration.Voters.Concat(Log.Configuration.OutgoingVoters).Select(voter => voter.Id)
            .Where(id => id != Self).Distinct();

    private static LogIndex Earliest(LogIndex left, LogIndex right, LogIndex atLeast)
    {
        var earliest = left < right ? left : right;
        return earliest > atLeast ? earliest : atLeast;
    }
}
