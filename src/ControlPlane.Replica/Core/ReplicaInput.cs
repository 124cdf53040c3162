using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Messages;
using ControlPlane.Store.States;

namespace ControlPlane.Replica.Core;

/// <summary>An input to one iteration of the replica loop.</summary>
internal closed record ReplicaInput
{
    /// <summary>
    /// A clock tick. It comes last in a batch, so that messages are processed before time advances and a pause of this
    /// process is not mistaken for a leader failure.
    /// </summary>
    public sealed record Tick : ReplicaInput
    {
        public static readonly Tick One = new();
    }

    public sealed record FromPeer(PeerMessage Message) : ReplicaInput
    {
        /// <summary>The address in the sender's handshake, or null if the transport has none.</summary>
        public string? Address { get; init; }
    }

    /// <param name="Complete">Called once, on the replica loop, with null if the member is stopping.</param>
    public sealed record MoveAnnounced(MoveAnnouncement Move, Action<MoveResponse?> Complete) : ReplicaInput;

    public sealed record MoveResponded(MoveResponse Response) : ReplicaInput;

    /// <param name="Command">The encoded command.</param>
    /// <param name="Complete">Called once, on the replica loop. Must not block.</param>
    /// <param name="Term">If set, only this member may append the command, and only in this term.</param>
    public sealed record Propose(ReadOnlyMemory<byte> Command, Action<ProposalOutcome> Complete, Term? Term = null)
        : ReplicaInput;

    /// <summary>Flushes the proposals that were deferred.</summary>
    public sealed record FlushProposals : ReplicaInput
    {
        public static readonly FlushProposals One = new();
    }

    /// <param name="Complete">
    /// Called once with the state to read, or with null if leadership was not confirmed in time.
    /// </param>
    public sealed record Read(Action<StoreView?> Complete) : ReplicaInput;

    /// <summary>This write and all earlier ones are durable.</summary>
    public sealed record Durable(ulong WriteNumber) : ReplicaInput;

    /// <param name="Problem">The disk-full error, or null if space is available again.</param>
    public sealed record DiskFull(string? Problem) : ReplicaInput;

    public sealed record SnapshotSaved(SnapshotMetadata Mark, long SizeBytes) : ReplicaInput;

    /// <summary>The snapshot was not saved (disk full). The next attempt follows after another full interval.</summary>
    public sealed record SnapshotNotSaved : ReplicaInput;

    public sealed record SnapshotReceived(ReceivedSnapshot Snapshot) : ReplicaInput;

    /// <inheritdoc cref="Input.Loaded"/>
    public sealed record EntriesLoaded(EntryLoad Load, IReadOnlyList<Entry> Entries) : ReplicaInput;

    public sealed record SnapshotSent(ReplicaId Peer, bool Delivered) : ReplicaInput;

    /// <summary>The connection to a peer broke or was refused, so recent messages may be lost.</summary>
    public sealed record PeerLost(ReplicaId Peer) : ReplicaInput;

    public sealed record Transfer(ReplicaId Target) : ReplicaInput;

    public sealed record Campaign : ReplicaInput;

    /// <summary>A peer connected and completed the handshake.</summary>
    public sealed record PeerConnected(ReplicaId Peer, PeerInfo Info) : ReplicaInput;

    /// <param name="Complete">Called once, on the replica loop. Must not block.</param>
    public sealed record ChangeMembers(MembershipRequest Request, Action<MembershipOutcome> Complete) : ReplicaInput;

    /// <summary>Requests a copy of the currently applied state.</summary>
    /// <param name="Complete">Called on the replica loop, with null if the member is stopping.</param>
    public sealed record CaptureImage(Action<ReplicaImage?> Complete) : ReplicaInput;
}
