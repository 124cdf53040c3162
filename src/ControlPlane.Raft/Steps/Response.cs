namespace ControlPlane.Raft.Steps;

/// <summary>The outcome of a proposal or a read.</summary>
public closed record Response(ulong Context)
{
    /// <summary>
    /// The proposal was appended to the leader's log. It is committed if and only if the entry applied at
    /// <paramref name="Index"/> has this <paramref name="Term"/>.
    /// </summary>
    public sealed record Proposed(ulong Context, Term Term, LogIndex Index) : Response(Context);

    /// <summary>The proposal was not appended to the log.</summary>
    public sealed record ProposalRejected(ulong Context, RejectionReason Reason, ReplicaId? Leader) : Response(Context);

    /// <summary>The read is linearizable on any state that has applied <paramref name="Index"/>.</summary>
    public sealed record ReadReady(ulong Context, LogIndex Index) : Response(Context);

    /// <summary>This member could not confirm that it is the leader.</summary>
    public sealed record ReadRejected(ulong Context, ReplicaId? Leader) : Response(Context);
}

public enum RejectionReason
{
    NotLeader,

    /// <summary>A leadership transfer is in progress. Retry with the next leader.</summary>
    Transferring,

    /// <summary>The limit on uncommitted bytes is reached. Retry after some entries commit.</summary>
    TooMuchInFlight,

    /// <summary>
    /// A configuration change is in progress, no entry of this term is committed yet, or the target is invalid (no
    /// voter, or a duplicate member).
    /// </summary>
    ChangeNotPossible,
}
