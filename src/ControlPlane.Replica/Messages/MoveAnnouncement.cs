using ControlPlane.Raft;
using ControlPlane.Raft.Membership;

namespace ControlPlane.Replica.Messages;

/// <summary>The position of a log entry. Positions are ordered as Raft orders logs in an election.</summary>
internal readonly record struct RaftPosition(Term Term, LogIndex Index)
{
    public bool IsAfter(RaftPosition other) => Term > other.Term || (Term == other.Term && Index > other.Index);

    public RaftPosition Max(RaftPosition other) => IsAfter(other) ? this : other;
}

/// <summary>A member's request to be known at a new address (ADR 247).</summary>
/// <param name="Number">Orders the moves of one member and of its copies.</param>
/// <param name="After">Configurations up to this position predate the move, and do not override it.</param>
/// <param name="IsRecorded">Whether the address is known to be committed.</param>
internal sealed record MoveAnnouncement(
    ReplicaId Member, string Address, long Number, RaftPosition After, bool IsRecorded);

/// <summary>The response to a <see cref="MoveAnnouncement"/>. An acceptance is durable before it is sent.</summary>
/// <param name="Last">The end of the responder's log, once it had stopped using the former address.</param>
/// <param name="After">The highest <see cref="MoveAnnouncement.After"/> that it has accepted for this move.</param>
/// <param name="Members">Its latest configuration, with the addresses that it dials.</param>
internal sealed record MoveResponse(
    ReplicaId From, MoveVerdict Verdict, Term Term, RaftPosition Last, RaftPosition After, Configuration Members);

internal enum MoveVerdict
{
    /// <summary>The responder has just started, or does not have the recorded address yet.</summary>
    NotYet = 0,

    Accepted = 1,

    /// <summary>Accepted by the leader, which has committed the address since.</summary>
    Recorded = 2,

    /// <summary>The member still responds at another address, or has moved again.</summary>
    Contested = 3,
}
