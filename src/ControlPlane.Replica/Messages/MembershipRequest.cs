using ControlPlane.Raft;

namespace ControlPlane.Replica.Messages;

/// <summary>A membership change requested by an operator, in the form that members forward to the leader.</summary>
internal closed record MembershipRequest
{
    /// <param name="Name">Null if not yet known.</param>
    public sealed record AddLearner(string? Name, string PeerAddress) : MembershipRequest;

    public sealed record Promote(ReplicaId Member) : MembershipRequest;

    public sealed record Remove(ReplicaId Member) : MembershipRequest;

    public sealed record UpdateAddress(ReplicaId Member, string PeerAddress) : MembershipRequest;

    /// <param name="Target">Null to choose the most up-to-date voter.</param>
    public sealed record MoveLeader(ReplicaId? Target) : MembershipRequest;
}
