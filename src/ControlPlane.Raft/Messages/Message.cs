using ControlPlane.Raft.Entries;

namespace ControlPlane.Raft.Messages;

/// <summary>A Raft message. It may be lost, delayed, duplicated or reordered.</summary>
/// <param name="From">The sender.</param>
/// <param name="To">The receiver.</param>
/// <param name="Term">The sender's term. In a pre-vote request or a granted pre-vote, the next term.</param>
public closed record Message(ReplicaId From, ReplicaId To, Term Term);

/// <summary>
/// Checks whether the receiver would vote for the sender. The response is not binding and no term is incremented, so a
/// member that was partitioned cannot disrupt a healthy leader.
/// </summary>
public sealed record PreVoteRequest(
    ReplicaId From, ReplicaId To, Term Term, LogIndex LastIndex, Term LastTerm) : Message(From, To, Term);

/// <inheritdoc cref="PreVoteRequest"/>
public sealed record PreVoteResponse(ReplicaId From, ReplicaId To, Term Term, bool Granted) : Message(From, To, Term);

/// <param name="IsTransfer">
/// True if the leader requested this election, so followers vote despite recent leader contact.
/// </param>
public sealed record VoteRequest(
    ReplicaId From, ReplicaId To, Term Term, LogIndex LastIndex, Term LastTerm, bool IsTransfer) : Message(From, To,
    Term);

/// <summary>The response to a vote request. A granted vote is sent only after it is durable.</summary>
public sealed record VoteResponse(ReplicaId From, ReplicaId To, Term Term, bool Granted) : Message(From, To, Term);

/// <summary>
/// AppendEntries for the entries after <paramref name="PreviousIndex"/>. Without entries, it is a probe or carries the
/// commit index.
/// </summary>
/// <param name="PreviousIndex">The index before the first of <paramref name="Entries"/>.</param>
/// <param name="PreviousTerm">The term at that index. The receiver rejects the append if its own differs.</param>
/// <param name="Entries">Consecutive entries from <paramref name="PreviousIndex"/> + 1.</param>
/// <param name="Commit">The leader's commit index. May be past the last entry.</param>
public sealed record Append(
    ReplicaId From, ReplicaId To, Term Term, LogIndex PreviousIndex, Term PreviousTerm, IReadOnlyList<Entry> Entries,
    LogIndex Commit)
    : Message(From, To, Term);

/// <summary>Reports that the sender's durable log matches the leader's up to <paramref name="Match"/>.</summary>
public sealed record AppendAccepted(ReplicaId From, ReplicaId To, Term Term, LogIndex Match) : Message(From, To, Term);

/// <summary>Reports that the entry at <paramref name="Rejected"/> is missing or has another term.</summary>
/// <param name="Rejected">The <see cref="Append.PreviousIndex"/> of the rejected append.</param>
/// <param name="HintIndex">The highest index at which the sender's log can match.</param>
/// <param name="HintTerm">The term at that index.</param>
public sealed record AppendRejected(
    ReplicaId From, ReplicaId To, Term Term, LogIndex Rejected, LogIndex HintIndex, Term HintTerm) : Message(From, To,
    Term);

/// <summary>Resets the follower's election timer and carries a ReadIndex round.</summary>
/// <param name="Commit">The leader's commit index, capped at the receiver's match index.</param>
/// <param name="Round">
/// The latest read round. The response echoes it, which confirms leadership after the round started.
/// </param>
public sealed record Heartbeat(
    ReplicaId From, ReplicaId To, Term Term, LogIndex Commit, ulong Round) : Message(From, To, Term);

/// <inheritdoc cref="Heartbeat"/>
public sealed record HeartbeatResponse(ReplicaId From, ReplicaId To, Term Term, ulong Round) : Message(From, To, Term);

/// <summary>
/// Sends a snapshot to a follower that is too far behind. The driver transfers the state separately, and delivers this
/// message once the transfer is complete.
/// </summary>
public sealed record InstallSnapshot(
    ReplicaId From, ReplicaId To, Term Term, SnapshotMetadata Snapshot) : Message(From, To, Term);

/// <summary>Makes the target of a leadership transfer start an election immediately.</summary>
public sealed record TimeoutNow(ReplicaId From, ReplicaId To, Term Term) : Message(From, To, Term);
