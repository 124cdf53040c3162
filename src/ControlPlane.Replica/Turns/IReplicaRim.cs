using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Replica.Messages;
using ControlPlane.Store.States;

namespace ControlPlane.Replica.Turns;

/// <summary>The side effects of a turn, carried out by the host on real disks and sockets, and by the simulator on
/// seeded ones. None may block the turn; what takes time ends with a <see cref="TurnInput"/>.</summary>
internal interface IReplicaRim
{
    /// <summary>Writes in the order of the calls; ends with <see cref="TurnInput.Durable"/>.</summary>
    void Persist(LogWrite write);

    /// <summary>Asks whether proposals should wait for more, because work waits for a processor (ADR 62). True ends
    /// with <see cref="TurnInput.HandOver"/>; should that be lost, the next tick does as well.</summary>
    bool TryPutOffHandOver();

    /// <summary>Sends or loses.</summary>
    void Send(PeerMessage message);

    /// <summary>Sends the newest durable snapshot and then the message; ends with
    /// <see cref="TurnInput.SnapshotSent"/>.</summary>
    void SendSnapshot(InstallSnapshot message);

    /// <summary>Writes a snapshot; ends with <see cref="TurnInput.SnapshotSaved"/> or
    /// <see cref="TurnInput.SnapshotNotSaved"/>.</summary>
    void SaveSnapshot(ReplicaImage image);

    /// <summary>Entries up to and including this one are needed no more, neither by followers nor by a start from the
    /// older of the two snapshots.</summary>
    void CompactLog(LogIndex newBase);

    /// <summary>A newer state may be read.</summary>
    void Publish(StoreView view);

    void Publish(Leadership leadership);

    void Publish(IReadOnlyList<MemberStatus> members);

    /// <summary>The group changed, or is about to.</summary>
    /// <param name="newest">The newest in this member's log. It says which members this one calls; it may still be
    /// taken back.</param>
    /// <param name="committed">The newest that will never be taken back. It says which members may call this
    /// one.</param>
    void Follow(Configuration newest, Configuration committed);
}

/// <param name="Number">Echoed by <see cref="TurnInput.Durable"/>.</param>
/// <param name="HardState">When it changed.</param>
/// <param name="Install">A received snapshot that takes the place of the whole log, before the entries.</param>
/// <param name="Entries">The first may lie at or below the log's end: then the log is cut there.</param>
internal sealed record LogWrite(
    ulong Number, HardState? HardState, ReceivedSnapshot? Install, IReadOnlyList<Entry> Entries);

/// <summary>A snapshot that came from the leader: complete, checked, and durable on the shelf. It comes into force when
/// the log is reset to it; should the core find that it is old news, it stays on the shelf as one snapshot
/// more.</summary>
/// <param name="Message">The core's message that it belongs to.</param>
/// <param name="State">Decoded.</param>
internal sealed record ReceivedSnapshot(InstallSnapshot Message, ReplicaState State);
