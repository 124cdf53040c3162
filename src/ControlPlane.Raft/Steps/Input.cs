using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;

namespace ControlPlane.Raft.Steps;

/// <summary>An input to the Raft state machine.</summary>
public closed record Input
{
    /// <summary>
    /// Advances the logical clock by one tick. A late tick counts only once. Step pending network messages first.
    /// </summary>
    public sealed record Tick : Input
    {
        public static readonly Tick One = new();
    }

    /// <summary>Delivers a message from a peer.</summary>
    public sealed record Receive(Message Message) : Input;

    /// <summary>
    /// Appends proposals to the log, in order. Each yields <see cref="Response.Proposed"/> or
    /// <see cref="Response.ProposalRejected"/>.
    /// </summary>
    public sealed record Propose(IReadOnlyList<Proposal> Proposals) : Input;

    /// <summary>
    /// Requests the read index for linearizable reads. Each yields <see cref="Response.ReadReady"/> or
    /// <see cref="Response.ReadRejected"/>.
    /// </summary>
    /// <param name="Contexts">Request IDs chosen by the caller. Must not be reused.</param>
    public sealed record Read(IReadOnlyList<ulong> Contexts) : Input;

    /// <summary>Reports that this write and all earlier ones are durable.</summary>
    public sealed record Persisted(ulong WriteNumber) : Input;

    /// <summary>
    /// Reports that a snapshot is durable, and that entries up to <paramref name="CompactTo"/> can be compacted.
    /// </summary>
    public sealed record SnapshotTaken(SnapshotMetadata Snapshot, LogIndex CompactTo) : Input;

    /// <summary>Completes a load. <paramref name="Entries"/> is empty if they cannot be read.</summary>
    public sealed record Loaded(EntryLoad Load, IReadOnlyList<Entry> Entries) : Input;

    /// <summary>Reports that the snapshot transfer to <paramref name="Peer"/> has finished or failed.</summary>
    public sealed record SnapshotSent(ReplicaId Peer, bool Delivered) : Input;

    /// <summary>Reports that recent messages to <paramref name="Peer"/> were lost.</summary>
    public sealed record Unreachable(ReplicaId Peer) : Input;

    /// <summary>Makes a leader forget what a peer has acknowledged, because a copy of it may respond next.</summary>
    public sealed record ResetProgress(ReplicaId Peer) : Input;

    /// <summary>
    /// Transfers leadership to the voter <paramref name="Target"/> once its log is up to date. Aborts after an election
    /// timeout, and rejects proposals meanwhile. A request for another target replaces the pending one. A request for
    /// the same target is ignored.
    /// </summary>
    /// <remarks>There is no response. Observe <see cref="RaftNode.TransferTarget"/> and the leader instead.</remarks>
    public sealed record Transfer(ReplicaId Target) : Input;

    /// <summary>
    /// Changes the configuration: in one step if at most one voter is added or removed, and otherwise through a joint
    /// configuration that the leader leaves automatically.
    /// </summary>
    /// <remarks>
    /// Yields the same responses as a proposal. The change is complete when <see cref="Effects.Committed"/> returns the
    /// first configuration entry, at or after the proposed index, that is not <see cref="Configuration.IsJoint"/>. It
    /// has failed if another entry is committed at the proposed index. It cannot fail after the joint configuration is
    /// committed.
    /// </remarks>
    /// <param name="Context">A request ID chosen by the caller and echoed in the response.</param>
    /// <param name="Next">The target configuration, without outgoing voters.</param>
    public sealed record ChangeConfiguration(ulong Context, Configuration Next) : Input;

    /// <summary>
    /// Sets the hint for a peer, which applies until the next one. A follower whose leader has exited starts an
    /// election immediately.
    /// </summary>
    public sealed record Hint(ReplicaId Peer, PeerHint Value) : Input;

    /// <summary>Starts an election now. A sole voter need not wait for the timeout.</summary>
    public sealed record Campaign : Input;
}

/// <param name="Context">A request ID chosen by the caller and echoed in the response.</param>
/// <param name="Data">The command. The log takes ownership of it.</param>
public readonly record struct Proposal(ulong Context, ReadOnlyMemory<byte> Data);
