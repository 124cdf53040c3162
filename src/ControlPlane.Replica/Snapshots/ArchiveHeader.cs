using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Codecs;
using MessagePack;

namespace ControlPlane.Replica.Snapshots;

/// <summary>
/// The configuration field in the header of an exported snapshot: <c>[[voters, outgoing, learners, …], cluster ID (16
/// bytes)]</c>. Snapshots in a data directory have only the configuration.
/// </summary>
/// <param name="ClusterId">Null for a snapshot from a data directory.</param>
internal sealed record ArchiveHeader(Configuration Configuration, Guid? ClusterId)
{
    public byte[] Encode() => Pack.Write(this, static (ref MessagePackWriter writer, ArchiveHeader head) =>
    {
        writer.WriteArrayHeader(2);
        EntryCodec.Write(ref writer, head.Configuration);
        writer.Write(head.ClusterId!.Value.ToByteArray(bigEndian: true));
    });

    /// <exception cref="InvalidDataException">The data has neither form.</exception>
    public static ArchiveHeader Decode(ReadOnlyMemory<byte> data)
    {
        // 0x92 is a two-element MessagePack array. A bare configuration has three or five elements.
        if (data.IsEmpty || data.Span[0] != 0x92) return new ArchiveHeader(EntryCodec.DecodeConfiguration(data), null);
        return Pack.Read(data, static (ref MessagePackReader reader) =>
        {
            Pack.Expect(ref reader, 2);
            var configuration = EntryCodec.ReadConfiguration(ref reader);
            var cluster = Pack.ReadBytes(ref reader);
            if (cluster.Length != 16)
            {
                throw new InvalidDataException($"a cluster id has 16 bytes, not {cluster.Length}");
            }

            return new ArchiveHeader(configuration, new Guid(cluster.Span, bigEndian: true));
        });
    }
}
