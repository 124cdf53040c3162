using System.Buffers.Binary;
using ControlPlane.Wal.Snapshots;

namespace ControlPlane.Replica.Peers;

/// <summary>
/// Identifies a snapshot file, regardless of its sender, by its length and its trailer, which has a checksum of the
/// whole file.
/// </summary>
/// <remarks>
/// 24 bytes on the wire: the length (8 bytes, little-endian), then the file's last 16 bytes as two integers. A
/// collision is detected when the complete file is verified, and costs one more transfer.
/// </remarks>
internal readonly record struct SnapshotFingerprint(long LengthBytes, ulong TrailerStart, ulong TrailerEnd)
{
    public const int Size = 24;

    private const int TrailerSize = 16;

    /// <exception cref="IOException">The file is too short to be a snapshot.</exception>
    public static SnapshotFingerprint Of(SnapshotReader snapshot)
    {
        var trailer = new byte[TrailerSize];
        if (snapshot.FileLength < TrailerSize
            || snapshot.ReadFile(snapshot.FileLength - TrailerSize, trailer) < TrailerSize)
        {
            throw new IOException("the snapshot file was truncated");
        }

        return new SnapshotFingerprint(
            snapshot.FileLength, BinaryPrimitives.ReadUInt64LittleEndian(trailer),
            BinaryPrimitives.ReadUInt64LittleEndian(trailer.AsSpan(8)));
    }

    public byte[] Encode()
    {
        var bytes = new byte[Size];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, LengthBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), TrailerStart);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(16), TrailerEnd);
        return bytes;
    }

    /// <exception cref="InvalidDataException">The length is wrong.</exception>
    public static SnapshotFingerprint Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length != Size)
        {
            throw new InvalidDataException($"a snapshot fingerprint has {Size} bytes, not {bytes.Length}");
        }

        return new SnapshotFingerprint(
            BinaryPrimitives.ReadInt64LittleEndian(bytes), BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]));
    }
}
