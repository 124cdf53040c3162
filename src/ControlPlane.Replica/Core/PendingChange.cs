using ControlPlane.Raft;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>A pending membership change.</summary>
/// <param name="request">Null for a change that the leader initiates itself.</param>
internal sealed class PendingChange(MembershipRequest? request, Action<MembershipOutcome> complete, long deadlineTick)
{
    public MembershipRequest? Request { get; } = request;

    public Action<MembershipOutcome> Complete { get; } = complete;

    public long DeadlineTick { get; } = deadlineTick;

    /// <summary>
    /// The leader to which the change was forwarded (the message may be lost). Null while it is queued locally.
    /// </summary>
    public ReplicaId? ForwardedTo { get; set; }

    public long ForwardedAtTick { get; set; }

    /// <summary>The change's term and index, once it is appended.</summary>
    public (Term Term, LogIndex Index)? Position { get; set; }

    /// <summary>The affected member.</summary>
    public Member? Subject { get; set; }
}
