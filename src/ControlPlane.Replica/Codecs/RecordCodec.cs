using ControlPlane.Store;
using MessagePack;

namespace ControlPlane.Replica.Codecs;

/// <summary>Encodes a record for snapshots and the history archive.</summary>
internal static class RecordCodec
{
    public static void Write(ref MessagePackWriter writer, Record record)
    {
        writer.WriteArrayHeader(6);
        writer.Write(record.Key.Span);
        writer.Write(record.Value.Span);
        writer.Write(record.Created.Value);
        writer.Write(record.Modified.Value);
        writer.Write(record.Version);
        writer.Write(record.Lease.Value);
    }

    /// <summary>Reads a record whose key and value are slices of the input.</summary>
    public static Record Read(ref MessagePackReader reader)
    {
        Pack.Expect(ref reader, 6);
        return new Record(
            Pack.ReadBytes(ref reader), Pack.ReadBytes(ref reader), new Revision(reader.ReadInt64()),
            new Revision(reader.ReadInt64()), reader.ReadInt64(), new LeaseId(reader.ReadInt64()));
    }
}
