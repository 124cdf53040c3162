using System.Numerics;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Etcd.Keys;

/// <summary>
/// Encodes the most frequent messages, records and events, as protobuf directly from the store's memory, without
/// message objects.
/// </summary>
/// <remarks>
/// A field is a varint with its number and wire type, followed by a varint (type 0) or a length and bytes (type 2).
/// Zero and empty fields are omitted. For example, the record <c>a</c> = <c>1</c> with create revision 2, mod revision
/// 3 and version 2 is <c>0A 01 61 10 02 18 03 20 02 2A 01 31</c>.
/// </remarks>
internal static class Wire
{
    private const byte Key = 1 << 3 | 2;
    private const byte Created = 2 << 3;
    private const byte Modified = 3 << 3;
    private const byte Version = 4 << 3;
    private const byte Value = 5 << 3 | 2;
    private const byte Lease = 6 << 3;

    public static int VarintSize(ulong value) => (Math.Max(1, 64 - BitOperations.LeadingZeroCount(value)) + 6) / 7;

    /// <summary>Returns the size of a varint field with a one-byte tag, or 0 if the value is 0 and omitted.</summary>
    public static int FieldSize(ulong value) => value == 0 ? 0 : 1 + VarintSize(value);

    /// <summary>Returns the size of a bytes field with a one-byte tag, or 0 if it is empty.</summary>
    public static int BytesSize(int length) => length == 0 ? 0 : 1 + VarintSize((uint)length) + length;

    public static int WriteVarint(Span<byte> target, ulong value)
    {
        var size = 0;
        while (value >= 0x80)
        {
            target[size++] = (byte)(value | 0x80);
            value >>= 7;
        }

        target[size++] = (byte)value;
        return size;
    }

    public static int WriteField(Span<byte> target, byte tag, ulong value)
    {
        if (value == 0) return 0;
        target[0] = tag;
        return 1 + WriteVarint(target[1..], value);
    }

    public static int WriteBytes(Span<byte> target, byte tag, ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty) return 0;
        var size = WriteHead(target, tag, bytes.Length);
        bytes.CopyTo(target[size..]);
        return size + bytes.Length;
    }

    /// <summary>Writes the tag and length of a message field, even if it is empty.</summary>
    public static int WriteHead(Span<byte> target, byte tag, int length)
    {
        target[0] = tag;
        return 1 + WriteVarint(target[1..], (uint)length);
    }

    /// <summary>Returns the size of a <c>mvccpb.KeyValue</c>.</summary>
    public static int SizeOf(Record record, bool withValue = true) =>
        BytesSize(record.Key.Length) + FieldSize((ulong)record.Created.Value) + FieldSize(
            (ulong)record.Modified.Value) + FieldSize((ulong)record.Version)
        + (withValue ? BytesSize(record.Value.Length) : 0) + FieldSize((ulong)record.Lease.Value);

    public static int Write(Span<byte> target, Record record, bool withValue = true)
    {
        var size = WriteBytes(target, Key, record.Key.Span);
        size += WriteField(target[size..], Created, (ulong)record.Created.Value);
        size += WriteField(target[size..], Modified, (ulong)record.Modified.Value);
        size += WriteField(target[size..], Version, (ulong)record.Version);
        if (withValue) size += WriteBytes(target[size..], Value, record.Value.Span);
        return size + WriteField(target[size..], Lease, (ulong)record.Lease.Value);
    }

    /// <summary>
    /// Returns the size of a <c>mvccpb.KeyValue</c> for a deletion, which has only the key and revision.
    /// </summary>
    public static int TombstoneSize(ReadOnlySpan<byte> key, long revision) =>
        BytesSize(key.Length) + FieldSize((ulong)revision);

    public static int WriteTombstone(Span<byte> target, ReadOnlySpan<byte> key, long revision)
    {
        var size = WriteBytes(target, Key, key);
        return size + WriteField(target[size..], Modified, (ulong)revision);
    }
}
