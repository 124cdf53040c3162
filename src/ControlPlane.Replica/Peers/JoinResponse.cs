using ControlPlane.Raft;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Codecs;
using MessagePack;

namespace ControlPlane.Replica.Peers;

/// <summary>The identity sent to a newly added server on its first start.</summary>
/// <param name="Member">The server's member ID.</param>
/// <param name="Group">The latest committed configuration, which includes the server.</param>
internal sealed record JoinResponse(Guid ClusterId, ReplicaId Member, Configuration Group)
{
    public byte[] Encode() => Pack.Write(this, static (ref MessagePackWriter writer, JoinResponse response) =>
    {
        writer.WriteArrayHeader(3);
        writer.Write(response.ClusterId.ToByteArray(bigEndian: true));
        writer.Write(response.Member.Value);
        EntryCodec.Write(ref writer, response.Group);
    });

    /// <exception cref="InvalidDataException">The data is not a valid response.</exception>
    public static JoinResponse Decode(ReadOnlyMemory<byte> data) =>
        Pack.Read(data, static (ref MessagePackReader reader) =>
    {
        Pack.Expect(ref reader, 3);
        var cluster = Pack.ReadBytes(ref reader);
        if (cluster.Length != 16) throw new InvalidDataException($"a cluster id has 16 bytes, not {cluster.Length}");
        return new JoinResponse(
            new Guid(cluster.Span, bigEndian: true), new ReplicaId(reader.ReadUInt64()),
            EntryCodec.ReadConfiguration(ref reader));
    });
}
