using ControlPlane.Raft;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Messages;
using MessagePack;

namespace ControlPlane.Replica.Peers;

internal enum ConnectionKind
{
    Messages = 0,
    Snapshot = 1,

    /// <summary>A newly added server without data requests its identity. See <see cref="JoinResponse"/>.</summary>
    Join = 2,

    /// <summary>A member announces its new address to whoever listens. See <see cref="MoveAnnouncement"/>.</summary>
    Move = 3,
}

/// <summary>The handshake request, sent as the first frame on a peer connection.</summary>
/// <param name="ClusterId">Empty for <see cref="ConnectionKind.Join"/>, as are the member IDs.</param>
/// <param name="Caller">The sender's name, disk ID and version level.</param>
/// <param name="Address">The sender's peer address. Empty if none is configured.</param>
internal sealed record Hello(
    int Version, Guid ClusterId, ReplicaId From, ReplicaId To, ConnectionKind Kind, PeerInfo Caller, string Address)
{
    public const int CurrentVersion = 2;

    public byte[] Encode() => Pack.Write(this, static (ref MessagePackWriter writer, Hello hello) =>
    {
        writer.WriteArrayHeader(9);
        writer.Write(hello.Version);
        writer.Write(hello.ClusterId.ToByteArray(bigEndian: true));
        writer.Write(hello.From.Value);
        writer.Write(hello.To.Value);
        writer.Write((int)hello.Kind);
        writer.Write(hello.Caller.Name);
        writer.Write(hello.Caller.DiskId);
        writer.Write(hello.Caller.Level);
        writer.Write(hello.Address);
    });

    /// <exception cref="InvalidDataException">The data is not a valid handshake.</exception>
    public static Hello Decode(ReadOnlyMemory<byte> data) => Pack.Read(data, static (ref MessagePackReader reader) =>
    {
        Pack.Expect(ref reader, 9);
        var version = reader.ReadInt32();
        var cluster = Pack.ReadBytes(ref reader);
        if (cluster.Length != 16) throw new InvalidDataException($"a cluster id has 16 bytes, not {cluster.Length}");
        var from = new ReplicaId(reader.ReadUInt64());
        var to = new ReplicaId(reader.ReadUInt64());
        var kind = (ConnectionKind)reader.ReadInt32();
        var caller = new PeerInfo(Pack.ReadString(ref reader), reader.ReadUInt64(), reader.ReadInt32());
        var address = Pack.ReadString(ref reader);
        return new Hello(version, new Guid(cluster.Span, bigEndian: true), from, to, kind, caller, address);
    });
}
