using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Replica.Messages;
using ControlPlane.Store.States;

namespace ControlPlane.Replica.Turns;

/// <summary>An input to one iteration of the replica loop.</summary>
internal abstract record TurnInput
{
    /// <summary>
    /// A clock tick. It comes last in a batch, so that messages are processed before time advances and a pause of this
    /// process is not mistaken for a leader failure.
    /// </summary>
    public sealed record Tick : TurnInput
    {
        public static readonly Tick One = new();
    }

    public sealed record FromPeer(PeerMessage Message) : TurnInput;

    /// <param name="Command">The encoded command.</param>
    /// <param name="Complete">Called once, on the replica loop. Must not block.</param>
    public sealed record Propose(ReadOnlyMemory<byte> Command, Action<ProposalOutcome> Complete) : TurnInput;

    /// <summary>Flushes the proposals that were deferred.</summary>
    public sealed record HandOver : TurnInput
    {
        public static readonly HandOver One = new();
    }

    /// <param name="Complete">
    /// Called once with the state to read, or with null if leadership was not confirmed in time.
    /// </param>
    public sealed record Read(Action<StoreView?> Complete) : TurnInput;

    /// <summary>This write and all earlier ones are durable.</summary>
    public sealed record Durable(ulong WriteNumber) : TurnInput;

    /// <param name="Problem">The disk-full error, or null if space is available again.</param>
    public sealed record DiskFull(string? Problem) : TurnInput;

    public sealed record SnapshotSaved(SnapshotMark Mark, long SizeBytes) : TurnInput;

    /// <summary>The snapshot was not saved (disk full). The next attempt follows after another full interval.</summary>
    public sealed record SnapshotNotSaved : TurnInput;

    public sealed record SnapshotReceived(ReceivedSnapshot Snapshot) : TurnInput;

    public sealed record SnapshotSent(ReplicaId Peer, bool Delivered) : TurnInput;

    /// <summary>The connection to a peer broke, so recent messages may be lost.</summary>
    public sealed record PeerLost(ReplicaId Peer) : TurnInput;

    public sealed record Transfer(ReplicaId Target) : TurnInput;

    public sealed record Campaign : TurnInput;

    /// <summary>A peer connected and completed the handshake.</summary>
    public sealed record PeerIntroduced(ReplicaId Peer, Introduction Introduction) : TurnInput;

    /// <param name="Complete">Called once, on the replica loop. Must not block.</param>
    public sealed record ChangeMembers(MembershipRequest Request, Action<MembershipOutcome> Complete) : TurnInput;

    /// <summary>Requests a copy of the currently applied state.</summary>
    /// <param name="Complete">Called on the replica loop, with null if the member is stopping.</param>
    public sealed record TakeImage(Action<ReplicaImage?> Complete) : TurnInput;
}
