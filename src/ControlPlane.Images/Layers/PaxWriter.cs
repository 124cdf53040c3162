using System.Buffers.Binary;
using System.Globalization;
using System.Text;

namespace ControlPlane.Images.Layers;

/// <summary>Writes the tar headers that <see cref="LayerReader"/> and GNU tar read.</summary>
/// <remarks>System.Formats.Tar writes neither sparse files, nor names and attributes that are not UTF-8.</remarks>
internal sealed class PaxWriter(Stream archive)
{
    private const int BlockBytes = 512;

    private static readonly byte[] Zeros = new byte[2 * BlockBytes];

    private int _paddingBytes;

    /// <summary>Starts an entry. The caller then writes its content, or that of its segments, to the stream.</summary>
    public void Begin(LayerEntry entry)
    {
        var records = new StringBuilder();
        var storedBytes = entry.Segments?.Sum(segment => segment.Length) ?? entry.SizeBytes;
        Add("path", entry.Name);
        if (entry.Target != "") Add("linkpath", entry.Target);
        Add("uid", $"{entry.User}");
        Add("gid", $"{entry.Group}");
        Add("mtime", (entry.Seconds + (entry.Nanoseconds / 1e9m)).ToString(CultureInfo.InvariantCulture));
        foreach (var (name, value) in entry.Attributes) Add($"SCHILY.xattr.{name}", Encoding.Latin1.GetString(value));
        if (entry.Segments is { } segments)
        {
            Add("GNU.sparse.size", $"{entry.SizeBytes}");
            Add("GNU.sparse.numblocks", $"{segments.Count}");
            Add("GNU.sparse.map", string.Join(',', segments.Select(one => $"{one.Offset},{one.Length}")));
        }

        WriteHeader('x', 0, records.Length);
        archive.Write(Encoding.Latin1.GetBytes(records.ToString()));
        // The kinds are declared in the order of tar's type flags.
        WriteHeader((char)('0' + (int)entry.Kind), entry.Mode, storedBytes);

        // A record's length includes its own digits.
        void Add(string key, string value)
        {
            var rest = $" {key}={value}\n";
            records.Append(rest.Length + $"{rest.Length + $"{rest.Length}".Length}".Length).Append(rest);
        }
    }

    public void Finish()
    {
        archive.Write(Zeros, 0, _paddingBytes);
        archive.Write(Zeros);
    }

    private void WriteHeader(char type, int mode, long sizeBytes)
    {
        var block = new byte[BlockBytes];
        Put(0, "entry");
        Put(100, Octal(mode, 7) + Octal(0, 7) + Octal(0, 7) + Octal(sizeBytes % (1L << 33), 11) + Octal(0, 11));
        if (sizeBytes >= 1L << 33)
        {
            // Base-256, because 11 octal digits end at 8 GiB.
            Put(124, "\u0080\0\0\0");
            BinaryPrimitives.WriteInt64BigEndian(block.AsSpan(128), sizeBytes);
        }

        Put(148, $"        {type}");
        Put(257, "ustar\000");
        Put(148, Octal(block.Sum(value => value), 6));
        archive.Write(Zeros, 0, _paddingBytes);
        archive.Write(block);
        _paddingBytes = (int)(-sizeBytes & (BlockBytes - 1));

        void Put(int offset, string text) => Encoding.Latin1.GetBytes(text, block.AsSpan(offset));
    }

    private static string Octal(long value, int digits) => $"{Convert.ToString(value, 8).PadLeft(digits, '0')}\0";
}
