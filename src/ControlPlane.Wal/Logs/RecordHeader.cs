using System.Buffers.Binary;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Logs;

/// <summary>The fixed-size header of a WAL record. See docs/internals/formats/wal.md for a worked example.</summary>
/// <remarks>
/// <code>
/// 0  u32  checksum   CRC-32C of everything after it, including padding
/// 4  u32  previous   checksum of the previous record (or segment header)
/// 8  u32  payload length in bytes
/// 12 u8   record kind
/// 13 u8   entry kind, defined by the caller
/// 14 u16  0
/// 16 u64  position   of this record, in bytes since the log was created
/// 24 u64  durable    position up to which the log was synced when this was written
/// 32 u64  term
/// 40 u64  index
/// 48 ...  payload, padded with zeros to a multiple of 8
/// </code>
/// All numbers are little-endian. The position invalidates a misdirected or stale block. <c>durable</c> lets a later
/// record prove that an earlier one was synced.
/// </remarks>
internal readonly record struct RecordHeader(
    uint Previous, int PayloadLength, RecordKind Kind, byte EntryKind, long Position, long Durable, ulong Term,
    ulong Index)
{
    public const int Size = 48;

    /// <summary>
    /// 64 MiB, far above the largest command (a batch is a few MB). A greater length is treated as corruption, and
    /// nothing is allocated for it.
    /// </summary>
    public const int PayloadLengthMax = 64 << 20;

    public static int SizeOf(int payloadLength) => Size + ((payloadLength + 7) & ~7);

    /// <summary>
    /// Writes the whole record to <paramref name="target"/>, whose length must equal <see cref="SizeOf"/>.
    /// </summary>
    /// <returns>The record's checksum.</returns>
    public uint Write(Span<byte> target, ReadOnlySpan<byte> payload)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], Previous);
        BinaryPrimitives.WriteInt32LittleEndian(target[8..], PayloadLength);
        target[12] = (byte)Kind;
        target[13] = EntryKind;
        BinaryPrimitives.WriteUInt16LittleEndian(target[14..], 0);
        BinaryPrimitives.WriteInt64LittleEndian(target[16..], Position);
        BinaryPrimitives.WriteInt64LittleEndian(target[24..], Durable);
        BinaryPrimitives.WriteUInt64LittleEndian(target[32..], Term);
        BinaryPrimitives.WriteUInt64LittleEndian(target[40..], Index);
        payload.CopyTo(target[Size..]);
        target[(Size + payload.Length)..].Clear();
        var checksum = Checksum.Of(target[4..]);
        BinaryPrimitives.WriteUInt32LittleEndian(target, checksum);
        return checksum;
    }

    /// <summary>Reads a header without verifying the checksum.</summary>
    /// <returns>False if the position does not match or the length is out of range.</returns>
    public static bool TryRead(ReadOnlySpan<byte> source, long position, out RecordHeader header)
    {
        header = default;
        if (source.Length < Size || BinaryPrimitives.ReadInt64LittleEndian(source[16..]) != position) return false;
        var payloadLength = BinaryPrimitives.ReadInt32LittleEndian(source[8..]);
        if (payloadLength is < 0 or > PayloadLengthMax) return false;
        header = new RecordHeader(
            BinaryPrimitives.ReadUInt32LittleEndian(source[4..]),
            payloadLength,
            (RecordKind)source[12],
            source[13],
            position,
            BinaryPrimitives.ReadInt64LittleEndian(source[24..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[32..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[40..]));
        return true;
    }

    /// <summary>Returns true if the record matches its stored checksum.</summary>
    public static bool IsIntact(ReadOnlySpan<byte> record, out uint checksum)
    {
        checksum = BinaryPrimitives.ReadUInt32LittleEndian(record);
        return Checksum.Of(record[4..]) == checksum;
    }
}
