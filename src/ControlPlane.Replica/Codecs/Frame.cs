using System.Buffers.Binary;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Codecs;

/// <summary>
/// A frame: the length (4 bytes, little-endian), the CRC-32C of the payload (4 bytes, little-endian) and the payload.
/// </summary>
/// <remarks>
/// Wraps every peer message and every snapshot chunk. For example, the payload <c>61 62 63</c> is framed as <c>03 00 00
/// 00 B7 3F 4B 36 61 62 63</c>.
/// </remarks>
internal static class Frame
{
    public const int HeaderSizeBytes = 8;

    // 64 MiB: far above the largest append (1 MiB of entries, or one entry of a few MiB), but low enough to bound the
    // allocation for a corrupt length.
    public const int PayloadSizeBytesMax = 64 << 20;

    public static void WriteHeader(Span<byte> header, ReadOnlySpan<byte> payload)
    {
        Invariant.That(payload.Length <= PayloadSizeBytesMax);
        BinaryPrimitives.WriteInt32LittleEndian(header, payload.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(header[4..], Checksum.Of(payload));
    }

    /// <exception cref="InvalidDataException">The length is out of range.</exception>
    public static int PayloadSizeOf(ReadOnlySpan<byte> header)
    {
        var sizeBytes = BinaryPrimitives.ReadInt32LittleEndian(header);
        if (sizeBytes is < 0 or > PayloadSizeBytesMax)
        {
            throw new InvalidDataException($"invalid frame length {sizeBytes}");
        }
        return sizeBytes;
    }

    /// <exception cref="InvalidDataException">The payload is corrupt.</exception>
    public static void Check(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload)
    {
        if (BinaryPrimitives.ReadUInt32LittleEndian(header[4..]) != Checksum.Of(payload))
        {
            throw new InvalidDataException("a frame does not match its checksum");
        }
    }

    public static async ValueTask WriteAsync(
        Stream stream, ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        var header = new byte[HeaderSizeBytes];
        WriteHeader(header, payload.Span);
        await stream.WriteAsync(header, cancellationToken);
        await stream.WriteAsync(payload, cancellationToken);
    }

    /// <summary>
    /// Reads the next payload, or returns null if the stream ends at a frame boundary. The caller owns the array.
    /// </summary>
    /// <exception cref="InvalidDataException">The frame is truncated or corrupt.</exception>
    public static async ValueTask<byte[]?> ReadAsync(Stream stream, CancellationToken cancellationToken)
    {
        var header = new byte[HeaderSizeBytes];
        var read = await stream.ReadAtLeastAsync(header, HeaderSizeBytes, throwOnEndOfStream: false, cancellationToken);
        if (read == 0) return null;
        if (read < HeaderSizeBytes) throw new InvalidDataException("the stream ends within a frame");
        var payload = new byte[PayloadSizeOf(header)];
        if (await stream.ReadAtLeastAsync(payload, payload.Length, throwOnEndOfStream: false,
            cancellationToken) < payload.Length)
        {
            throw new InvalidDataException("the stream ends within a frame");
        }

        Check(header, payload);
        return payload;
    }
}
