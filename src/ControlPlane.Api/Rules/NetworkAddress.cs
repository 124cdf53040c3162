using System.Buffers.Binary;
using System.ComponentModel;
using System.Globalization;

namespace ControlPlane.Api.Rules;

/// <summary>
/// An IP address as an integer, and the only parser of the addresses in API objects. It avoids System.Net, which this
/// project must not use.
/// </summary>
/// <param name="BitCount">32 or 128.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct NetworkAddress(UInt128 Value, int BitCount)
{
    private const int WordCount = 8;

    /// <summary>Parses an address for validation, which rejects leading zeros.</summary>
    public static bool TryParse(string text, out NetworkAddress address)
    {
        var isIpv6 = text.Contains(':');
        UInt128 value;
        var isValid = isIpv6 ? TryReadIpv6(text, out value) : TryReadIpv4(text, out value);
        address = new(value, isIpv6 ? 128 : 32);
        // .NET's integer parsers ignore trailing NULs.
        return isValid && !text.Contains('\0');
    }

    /// <summary>Reads an address as Kubernetes does: digits after a leading zero are decimal.</summary>
    /// <returns>Null if the string is not an address.</returns>
    public static NetworkAddress? Read(string? text) =>
        text is not null && (TryParse(text, out var address) || TryParse(WithoutLeadingZeros(text), out address))
            ? address : null;

    /// <summary>
    /// Reads an address as <c>inet_aton</c> does, with octal, hexadecimal and omitted parts. Earlier releases allocated
    /// cluster IPs in this way and stored them as written, so any other reading could give two Services one address.
    /// </summary>
    /// <returns>Null if the string is not an IPv4 address.</returns>
    public static NetworkAddress? ReadLegacyIpv4(string? text)
    {
        if (text?.Split('.', 5) is not { Length: <= 4 } parts) return null;
        var value = 0L;
        foreach (var (index, part) in parts.Index())
        {
            var radix = part switch
            {
                ['0', 'x' or 'X', ..] => 16,
                ['0', ..] => 8,
                _ => 10,
            };
            var digits = part.AsSpan(radix == 16 ? 2 : 0);
            if (digits.IsEmpty) return null;
            // The last part fills the remaining bytes.
            var number = 0L;
            var bitCount = index == parts.Length - 1 ? 32 - 8 * index : 8;
            foreach (var character in digits)
            {
                var digit = "0123456789abcdef".AsSpan(0, radix).IndexOf(char.ToLowerInvariant(character));
                number = number * radix + digit;
                if (digit < 0 || number >> bitCount != 0) return null;
            }

            value = (value << bitCount) | number;
        }

        return new((UInt128)value, 32);
    }

    /// <summary>
    /// Reads a port's <c>hostIP</c>, which is not validated. A short form such as <c>127.1</c> is accepted, because
    /// null opens the port on all addresses.
    /// </summary>
    internal static NetworkAddress? ReadHostIP(string? text) => Read(text) ?? ReadLegacyIpv4(text);

    /// <summary>Returns the canonical form (RFC 5952): lowercase, with "::" for the longest run of zeros.</summary>
    public string ToText()
    {
        Span<byte> bytes = stackalloc byte[2 * WordCount];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, Value);
        if (BitCount == 32) return $"{bytes[12]}.{bytes[13]}.{bytes[14]}.{bytes[15]}";
        var words = new ushort[WordCount];
        for (var i = 0; i < WordCount; i++) words[i] = BinaryPrimitives.ReadUInt16BigEndian(bytes[(2 * i)..]);
        var gap = 0;
        var gapLength = 0;
        for (var i = 0; i < WordCount; i++)
        {
            var length = words.AsSpan(i).IndexOfAnyExcept((ushort)0) is var end and >= 0 ? end : WordCount - i;
            if (length > gapLength)
            {
                gap = i;
                gapLength = length;
            }
        }

        var groups = words.Select(word => word.ToString("x", CultureInfo.InvariantCulture)).ToList();
        return gapLength < 2
            ? string.Join(':', groups)
            : $"{string.Join(':', groups[..gap])}::{string.Join(':', groups[(gap + gapLength)..])}";
    }

    private static string WithoutLeadingZeros(string text) => text.Contains(':') ? text : string.Join(
        '.', text.Split('.', 5).Select(part => part.Length < 2 ? part : part[..^1].TrimStart('0') + part[^1]));

    private static bool TryReadIpv4(ReadOnlySpan<char> text, out UInt128 value)
    {
        value = 0;
        var count = 0;
        foreach (var range in text.Split('.'))
        {
            var part = text[range];
            // Some parsers treat a leading zero as octal.
            if (part.Length > 1 && part[0] == '0') return false;
            if (!byte.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out var number)) return false;
            value = (value << 8) | number;
            count++;
        }

        return count == 4;
    }

    // Parses up to eight hexadecimal groups. "::" expands to zeros, and the last two groups may be in IPv4 notation.
    private static bool TryReadIpv6(string text, out UInt128 value)
    {
        value = 0;
        var gap = text.IndexOf("::", StringComparison.Ordinal);
        var before = new List<ushort>(WordCount);
        if (gap < 0)
        {
            return TryReadWords(text, before, isEnd: true) && before.Count == WordCount && Join(before, [], out value);
        }

        var after = new List<ushort>(WordCount);
        return TryReadWords(text[..gap], before, isEnd: false) && TryReadWords(text[(gap + 2)..], after, isEnd: true)
            && before.Count + after.Count < WordCount && Join(before, after, out value);
    }

    private static bool TryReadWords(string text, List<ushort> words, bool isEnd)
    {
        if (text.Length == 0) return true;
        var parts = text.Split(':');
        for (var i = 0; i < parts.Length; i++)
        {
            if (isEnd && i == parts.Length - 1 && parts[i].Contains('.') && TryReadIpv4(parts[i], out var four))
            {
                words.Add((ushort)(four >> 16));
                words.Add((ushort)(four & ushort.MaxValue));
                continue;
            }

            if (parts[i].Length > 4 || !ushort.TryParse(
                parts[i], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var word))
            {
                return false;
            }

            words.Add(word);
        }

        return true;
    }

    private static bool Join(List<ushort> before, List<ushort> after, out UInt128 value)
    {
        Span<byte> bytes = stackalloc byte[2 * WordCount];
        bytes.Clear();
        for (var i = 0; i < before.Count; i++) BinaryPrimitives.WriteUInt16BigEndian(bytes[(2 * i)..], before[i]);
        for (var i = 0; i < after.Count; i++)
        {
            BinaryPrimitives.WriteUInt16BigEndian(bytes[(2 * (WordCount - after.Count + i))..], after[i]);
        }

        value = BinaryPrimitives.ReadUInt128BigEndian(bytes);
        return true;
    }
}
