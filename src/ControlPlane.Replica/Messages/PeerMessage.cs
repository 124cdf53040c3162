using ControlPlane.Raft;
using ControlPlane.Raft.Messages;

namespace ControlPlane.Replica.Messages;

/// <summary>
/// A peer message: either a Raft message or a request or response of the replica layer. It may be lost, delayed,
/// duplicated or reordered.
/// </summary>
internal closed record PeerMessage(ReplicaId From, ReplicaId To)
{
    public sealed record Consensus(Message Message) : PeerMessage(Message.From, Message.To);

    /// <summary>
    /// Proposals forwarded to the leader. Success is not acknowledged, because the sender sees them when it applies the
    /// entry.
    /// </summary>
    /// <param name="Sequences">
    /// The proposals' sequence numbers, so that they can be rejected without decoding the payload.
    /// </param>
    /// <param name="Payload">The payload of the resulting log entry.</param>
    public sealed record Forward(
        ReplicaId From, ReplicaId To, ulong Incarnation, IReadOnlyList<ulong> Sequences,
        ReadOnlyMemory<byte> Payload) : PeerMessage(From, To);

    /// <summary>Reports that forwarded proposals were not accepted and can be resent.</summary>
    public sealed record ForwardRejected(
        ReplicaId From, ReplicaId To, ulong Incarnation, IReadOnlyList<ulong> Sequences) : PeerMessage(From, To);

    /// <summary>
    /// Requests the read index for a linearizable read. The sender never reuses <paramref name="RequestNumber"/>.
    /// </summary>
    public sealed record ReadIndexRequest(ReplicaId From, ReplicaId To, ulong Incarnation, ulong RequestNumber)
        : PeerMessage(From, To);

    /// <param name="Index">The read index, or null if the responder could not confirm its leadership.</param>
    public sealed record ReadIndexResponse(
        ReplicaId From, ReplicaId To, ulong Incarnation, ulong RequestNumber, LogIndex? Index) : PeerMessage(From, To);

    /// <summary>
    /// A membership change forwarded to the leader. The sender never reuses <paramref name="RequestNumber"/>.
    /// </summary>
    public sealed record MembershipChangeRequest(
        ReplicaId From, ReplicaId To, ulong Incarnation, ulong RequestNumber, MembershipRequest Request)
            : PeerMessage(From, To);

    /// <param name="Outcome">Null if the responder is not the leader and did nothing.</param>
    public sealed record MembershipChangeResponse(
        ReplicaId From, ReplicaId To, ulong Incarnation, ulong RequestNumber, MembershipOutcome? Outcome)
            : PeerMessage(From, To);

    /// <summary>A keepalive sent on an idle link, so that silence indicates an unreachable peer.</summary>
    public sealed record Ping(ReplicaId From, ReplicaId To) : PeerMessage(From, To);

    /// <summary>
    /// Reports that the sender's disk is full, and is repeated while it stays full. An empty problem means that space
    /// is available again.
    /// </summary>
    public sealed record DiskFull(ReplicaId From, ReplicaId To, string Problem) : PeerMessage(From, To);

    /// <summary>The leader's list of members whose log does not advance. Repeated while it is not empty.</summary>
    public sealed record Stalled(ReplicaId From, ReplicaId To, IReadOnlyList<ReplicaId> Members)
        : PeerMessage(From, To);

    /// <summary>Requests the hash of the receiver's state after this entry.</summary>
    public sealed record HashRequest(ReplicaId From, ReplicaId To, LogIndex Index) : PeerMessage(From, To);

    public sealed record HashResponse(ReplicaId From, ReplicaId To, LogIndex Index, ulong Hash) : PeerMessage(From, To);

    /// <summary>
    /// Reports that the receiver's hash after this entry differs from the majority's hash, which is included.
    /// </summary>
    public sealed record HashMismatch(ReplicaId From, ReplicaId To, LogIndex Index, ulong Hash) : PeerMessage(From, To);
}
