using System.IO.Compression;

namespace ControlPlane.Images.Layers;

/// <summary>Detects gzip and zstd by their magic bytes, since media types and file names are often wrong.</summary>
internal static class Decompression
{
    // containerd's limit, 512 MiB. The default rejects what `zstd --long=28` writes.
    private const int ZstdWindowLogMax = 29;

    /// <summary>Returns the next bytes of a seekable stream without advancing it, padded with zeros.</summary>
    public static byte[] Peek(Stream stream)
    {
        var head = new byte[6];
        var count = stream.ReadAtLeast(head, head.Length, throwOnEndOfStream: false);
        stream.Position -= count;
        return head;
    }

    /// <summary>Returns the media type suffix of a seekable stream's compression, or "" for none.</summary>
    public static string SuffixOf(Stream stream) => Peek(stream) switch
    {
        [0x1f, 0x8b, ..] => "+gzip",

        // The second form is a skippable frame, which may come first.
        [0x28, 0xb5, 0x2f, 0xfd, ..] or [>= 0x50 and <= 0x5f, 0x2a, 0x4d, 0x18, ..] => "+zstd",
        _ => "",
    };

    /// <param name="packed">A seekable stream, which the result takes ownership of.</param>
    /// <returns><paramref name="packed"/> itself if it is not compressed.</returns>
    public static Stream Open(Stream packed) => SuffixOf(packed) switch
    {
        "+gzip" => new GZipStream(packed, CompressionMode.Decompress),
        "+zstd" => new ZstandardStream(packed, new ZstandardDecompressionOptions { MaxWindowLog2 = ZstdWindowLogMax }),
        _ => packed,
    };

    /// <summary>Reads from a stream that <see cref="Open"/> returned.</summary>
    /// <exception cref="InvalidDataException">The compressed data is corrupt.</exception>
    public static int Read(Stream plain, Span<byte> buffer)
    {
        try
        {
            return plain.Read(buffer);
        }
        catch (Exception damaged) when (plain is ZstandardStream && damaged is InvalidDataException or IOException)
        {
            // A frame whose window is over the limit causes the IOException.
            throw new InvalidDataException($"zstd: {damaged.Message}", damaged);
        }
    }
}
