using System.Buffers.Binary;
using System.Globalization;
using System.Text;

namespace ControlPlane.Images.Layers;

/// <summary>Writes the tar headers that <see cref="LayerReader"/> and GNU tar read.</summary>
/// <remarks>System.Formats.Tar writes neither sparse files, nor names and attributes that are not UTF-8.</remarks>
internal sealed class PaxWriter(Stream archive)
{
    private const int BlockBytes = 512;

    // A longer sparse map would not fit into a pax header, and precedes the content instead (GNU format 1.0).
    private const int HeaderSegmentsMax = 16_000;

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
        foreach (var (name, value) in entry.Attributes)
        {
            Add($"SCHILY.xattr.{EscapeAttribute(name)}", Encoding.Latin1.GetString(value));
        }

        byte[] map = [];
        if (entry.Segments is { Count: > HeaderSegmentsMax })
        {
            Add("GNU.sparse.major", "1");
            Add("GNU.sparse.minor", "0");
            Add("GNU.sparse.name", entry.Name);
            Add("GNU.sparse.realsize", $"{entry.SizeBytes}");
            map = MapOf(entry.Segments);
        }
        else if (entry.Segments is { } segments)
        {
            Add("GNU.sparse.size", $"{entry.SizeBytes}");
            Add("GNU.sparse.numblocks", $"{segments.Count}");
            Add("GNU.sparse.map", string.Join(',', segments.Select(one => $"{one.Offset},{one.Length}")));
        }

        WriteHeader('x', 0, records.Length);
        archive.Write(Encoding.Latin1.GetBytes(records.ToString()));
        // The kinds are declared in the order of tar's type flags.
        WriteHeader((char)('0' + (int)entry.Kind), entry.Mode, map.Length + storedBytes);
        archive.Write(map);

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

    /// <summary>Returns the name of an attribute that was read from an archive of this class or of GNU tar.</summary>
    public static string UnescapeAttribute(string name) => name.Replace("%3D", "=").Replace("%25", "%");

    // A record's key ends at the first "=". Any other "%" stays, for readers that do not unescape.
    private static string EscapeAttribute(string name) =>
        name.Replace("%25", "%2525").Replace("%3D", "%253D").Replace("=", "%3D");

    private static byte[] MapOf(IReadOnlyList<SparseSegment> segments)
    {
        var lines = new StringBuilder().Append(segments.Count).Append('\n');
        foreach (var (offset, length) in segments) lines.Append(offset).Append('\n').Append(length).Append('\n');
        return Encoding.Latin1.GetBytes(lines.Append('\0', -lines.Length & (BlockBytes - 1)).ToString());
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
