using System.Globalization;
using System.Text;

namespace ControlPlane.Images.Layers;

/// <summary>Reads tar archives in the ustar, pax and GNU formats.</summary>
/// <remarks>
/// System.Formats.Tar corrupts binary extended attributes, rejects absolute links, and throws on UIDs above 2³¹.
/// </remarks>
internal sealed class LayerReader(Stream archive)
{
    private const int BlockBytes = 512;

    // Limits extended headers. Real ones are a few kilobytes at most.
    private const int HeaderSizeMaxBytes = 1 << 20;

    // Larger than any disk, and far from overflowing.
    private const long SizeMaxBytes = 1L << 50;

    private const string AttributePrefix = "SCHILY.xattr.";
    private const string SparseMapKey = "GNU.sparse.map";

    private readonly byte[] _block = new byte[BlockBytes];
    private readonly Dictionary<string, byte[]> _global = new(StringComparer.Ordinal);
    private long _contentLeft;
    private long _padding;

    /// <summary>Returns the next entry, or null at the end. Skips any unread content of the current entry.</summary>
    /// <exception cref="InvalidDataException">The archive is corrupt or uses an unsupported feature.</exception>
    public LayerEntry? Next()
    {
        Skip(_contentLeft);

        // Some builders end a layer right after its last file, without padding.
        if (_padding > 0 && archive.ReadByte() < 0) return null;
        Skip(_padding - 1);
        _contentLeft = _padding = 0;
        var extended = new Dictionary<string, byte[]>(_global, StringComparer.Ordinal);
        string? longName = null, longTarget = null;
        while (true)
        {
            var count = archive.ReadAtLeast(_block, BlockBytes, throwOnEndOfStream: false);
            if (count == 0 || count == BlockBytes && !_block.AsSpan().ContainsAnyExcept((byte)0)) return null;
            if (count < BlockBytes) throw Truncated();
            VerifyChecksum();
            var type = (char)_block[156];
            if (type is not ('x' or 'g' or 'L' or 'K')) return ReadEntry(type, extended, longName, longTarget);
            var data = ReadExtendedHeader(ReadNumber(124, 12));
            if (type == 'L') longName = NullTerminated(data);
            else if (type == 'K') longTarget = NullTerminated(data);
            else ReadRecords(data, type == 'g' ? _global : extended);
            if (type == 'g')
            {
                foreach (var (key, value) in _global) extended[key] = value;
            }
        }
    }

    /// <summary>Reads content of the current entry. Returns 0 at its end.</summary>
    public int Read(Span<byte> buffer)
    {
        if (_contentLeft == 0 || buffer.Length == 0) return 0;
        var count = archive.Read(buffer[..(int)Math.Min(buffer.Length, _contentLeft)]);
        if (count == 0) throw Truncated();
        _contentLeft -= count;
        return count;
    }

    private LayerEntry ReadEntry(
        char type, Dictionary<string, byte[]> extended, string? longName, string? longTarget)
    {
        var isUstar = Encoding.Latin1.GetString(_block, 257, 5) == "ustar";

        // The GNU format stores timestamps where ustar stores the name prefix.
        var prefix = isUstar && _block[262] == 0 ? ReadString(345, 155) : "";
        var name = StringOf(extended, "GNU.sparse.name") ?? StringOf(extended, "path") ?? longName
            ?? (prefix.Length > 0 ? $"{prefix}/" : "") + ReadString(0, 100);
        var kind = type switch
        {
            '0' or '\0' or '7' or 'S' => name.EndsWith('/') ? LayerEntryKind.Directory : LayerEntryKind.File,
            '1' => LayerEntryKind.HardLink,
            '2' => LayerEntryKind.SymbolicLink,
            '3' => LayerEntryKind.CharacterDevice,
            '4' => LayerEntryKind.BlockDevice,
            '5' => LayerEntryKind.Directory,
            '6' => LayerEntryKind.NamedPipe,
            _ => throw new InvalidDataException($"archive: entry {name} has unsupported type '{type}'"),
        };
        var size = NumberOf(extended, "size") ?? ReadNumber(124, 12);
        if (size is < 0 or > SizeMaxBytes) throw new InvalidDataException($"archive: {name} has invalid size {size}");
        _contentLeft = kind == LayerEntryKind.File ? size : 0;
        _padding = -_contentLeft & (BlockBytes - 1);
        var (seconds, nanoseconds) = TimeOf(extended) ?? (ReadNumber(136, 12), 0);
        var entry = new LayerEntry(kind, name)
        {
            Target = StringOf(extended, "linkpath") ?? longTarget ?? ReadString(157, 100),
            Mode = (int)(ReadNumber(100, 8) & 0xfff),
            User = Owner(name, NumberOf(extended, "uid") ?? ReadNumber(108, 8)),
            Group = Owner(name, NumberOf(extended, "gid") ?? ReadNumber(116, 8)),
            SizeBytes = _contentLeft,
            Seconds = seconds,
            Nanoseconds = nanoseconds,
            DeviceMajor = isUstar ? ReadNumber(329, 8) : 0,
            DeviceMinor = isUstar ? ReadNumber(337, 8) : 0,
            Attributes = [.. extended
                .Where(pair => pair.Key.StartsWith(AttributePrefix, StringComparison.Ordinal))
                .Select(pair => KeyValuePair.Create(pair.Key[AttributePrefix.Length..], pair.Value))],
        };
        if (kind != LayerEntryKind.File) return entry;
        return type == 'S' ? ReadGnuSparse(entry) : ReadPaxSparse(entry, extended);
    }

    /// <summary>Reads an old GNU sparse entry, whose map is in the header and continues in extension blocks.</summary>
    private LayerEntry ReadGnuSparse(LayerEntry entry)
    {
        const int numberBytes = 12;
        var size = ReadNumber(483, numberBytes);
        var numbers = new List<long>();

        // The map begins in the header. The byte after it says whether an extension block follows.
        var at = 386;
        var end = 482;
        while (true)
        {
            for (; at < end && _block[at] != 0; at += numberBytes) numbers.Add(ReadNumber(at, numberBytes));
            if (_block[end] == 0) return WithMap(entry, numbers, size);
            if (numbers.Count > 2 * SparseMap.SegmentsMax) throw SparseMap.Invalid(entry.Name);
            if (archive.ReadAtLeast(_block, BlockBytes, throwOnEndOfStream: false) < BlockBytes) throw Truncated();
            at = 0;
            end = 504;
        }
    }

    /// <summary>
    /// Reads a pax sparse entry. Versions 0.0 and 0.1 store the map in the extended header, 1.0 before the content.
    /// </summary>
    private LayerEntry ReadPaxSparse(LayerEntry entry, Dictionary<string, byte[]> extended)
    {
        if ((NumberOf(extended, "GNU.sparse.realsize") ?? NumberOf(extended, "GNU.sparse.size")) is not { } size)
        {
            return entry;
        }

        if (NumberOf(extended, "GNU.sparse.major") != 1)
        {
            var map = StringOf(extended, SparseMapKey)?.Split(',') ?? [];
            return WithMap(entry, [.. map.Select(text => SparseMap.ParseNumber(entry.Name, text))], size);
        }

        var count = ReadMapLine(entry.Name);
        if (count > SparseMap.SegmentsMax) throw SparseMap.Invalid(entry.Name);
        var numbers = new List<long>();
        while (numbers.Count < 2 * count) numbers.Add(ReadMapLine(entry.Name));
        var padding = Math.Min(_contentLeft, (_contentLeft - entry.SizeBytes) & (BlockBytes - 1));
        Skip(padding);
        _contentLeft -= padding;
        return WithMap(entry, numbers, size);
    }

    private long ReadMapLine(string name)
    {
        Span<byte> line = stackalloc byte[24];
        for (var length = 0; length < line.Length && Read(line.Slice(length, 1)) == 1; length++)
        {
            if (line[length] == '\n') return SparseMap.ParseNumber(name, Encoding.Latin1.GetString(line[..length]));
        }

        throw SparseMap.Invalid(name);
    }

    private LayerEntry WithMap(LayerEntry entry, List<long> numbers, long size) => size is >= 0 and <= SizeMaxBytes
        ? entry with { SizeBytes = size, Segments = SparseMap.Of(entry.Name, numbers, _contentLeft, size) }
        : throw SparseMap.Invalid(entry.Name);

    private static long Owner(string name, long number) => number is >= 0 and < uint.MaxValue
        ? number : throw new InvalidDataException($"archive: {name} has invalid UID or GID {number}");

    private byte[] ReadExtendedHeader(long size)
    {
        if (size is < 0 or > HeaderSizeMaxBytes)
        {
            throw new InvalidDataException($"archive: invalid header size {size}; the limit is {HeaderSizeMaxBytes}");
        }

        var data = new byte[size];
        if (archive.ReadAtLeast(data, data.Length, throwOnEndOfStream: false) < data.Length) throw Truncated();
        Skip(-size & (BlockBytes - 1));
        return data;
    }

    private void VerifyChecksum()
    {
        // Some old tar implementations sum the bytes as signed values.
        var unsigned = 0;
        var signed = 0;
        for (var i = 0; i < BlockBytes; i++)
        {
            var value = i is >= 148 and < 156 ? (byte)' ' : _block[i];
            unsigned += value;
            signed = signed + (sbyte)value;
        }

        var stated = ReadNumber(148, 8);
        if (stated != unsigned && stated != signed)
        {
            throw new InvalidDataException("archive: invalid header checksum");
        }
    }

    private void Skip(long count)
    {
        Span<byte> discard = stackalloc byte[4096];
        while (count > 0)
        {
            var read = archive.Read(discard[..(int)Math.Min(count, discard.Length)]);
            if (read == 0) throw Truncated();
            count -= read;
        }
    }

    /// <summary>Parses a numeric field: octal, or base-256 if the high bit is set.</summary>
    private long ReadNumber(int at, int length)
    {
        var field = _block.AsSpan(at, length);
        long value;
        if ((field[0] & 0x80) != 0)
        {
            // Sign-extended: times before 1970 are negative.
            value = (field[0] & 0x40) != 0 ? -1L << 6 | (field[0] & 0x3fL) : field[0] & 0x3fL;
            foreach (var digit in field[1..]) value = value << 8 | digit;
            return value;
        }

        value = 0;
        foreach (var digit in field.Trim(" \0"u8))
        {
            if (digit == 0) break;
            if (digit is < (byte)'0' or > (byte)'7') throw new InvalidDataException("archive: invalid octal number");
            value = value << 3 | (uint)(digit - '0');
        }

        return value;
    }

    private string ReadString(int at, int length) => NullTerminated(_block.AsSpan(at, length));

    private static string NullTerminated(ReadOnlySpan<byte> text)
    {
        var end = text.IndexOf((byte)0);
        return Encoding.Latin1.GetString(end < 0 ? text : text[..end]);
    }

    private static string? StringOf(Dictionary<string, byte[]> extended, string key) =>
        extended.TryGetValue(key, out var value) && value.Length > 0 ? Encoding.Latin1.GetString(value) : null;

    private static long? NumberOf(Dictionary<string, byte[]> extended, string key)
    {
        if (StringOf(extended, key) is not { } text) return null;
        return long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw new InvalidDataException($"archive: {key} is \"{text}\", not a number");
    }

    private static (long Seconds, int Nanoseconds)? TimeOf(Dictionary<string, byte[]> extended)
    {
        if (StringOf(extended, "mtime") is not { } text) return null;
        if (!decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var time)
            || Math.Abs(time) > long.MaxValue / 2)
        {
            throw new InvalidDataException($"archive: mtime is \"{text}\", not a time");
        }

        var seconds = Math.Floor(time);
        return ((long)seconds, (int)((time - seconds) * 1_000_000_000m));
    }

    /// <summary>Parses pax records of the form <c>length key=value\n</c>. Values may contain any byte.</summary>
    private static void ReadRecords(ReadOnlySpan<byte> data, Dictionary<string, byte[]> into)
    {
        var sparseMap = new List<string>();
        while (data.Length > 0)
        {
            var space = data.IndexOf((byte)' ');
            if (space <= 0
                || !int.TryParse(data[..space], NumberStyles.None, CultureInfo.InvariantCulture, out var length)
                || length < space + 3 || length > data.Length || data[length - 1] != '\n')
            {
                throw new InvalidDataException("archive: invalid extended header");
            }

            var record = data[(space + 1)..(length - 1)];
            data = data[length..];
            var equals = record.IndexOf((byte)'=');
            if (equals <= 0) throw new InvalidDataException("archive: invalid extended header");
            var key = Encoding.Latin1.GetString(record[..equals]);
            var value = record[(equals + 1)..].ToArray();

            // Sparse format 0.0 repeats these two keys; together they are the map of format 0.1.
            if (key is "GNU.sparse.offset" or "GNU.sparse.numbytes") sparseMap.Add(Encoding.Latin1.GetString(value));
            else into[key] = value;
        }

        if (sparseMap.Count > 0) into[SparseMapKey] = Encoding.Latin1.GetBytes(string.Join(',', sparseMap));
    }

    private static InvalidDataException Truncated() => new("archive: unexpected end of file");
}
