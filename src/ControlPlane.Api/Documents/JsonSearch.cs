using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Api.Documents;

/// <summary>
/// Finds individual values in serialized JSON without parsing the rest. The input is not validated and must be
/// well-formed.
/// </summary>
public static class JsonSearch
{
    /// <summary>Returns the raw bytes of a member's value, including quotes or brackets.</summary>
    /// <returns>An empty span if the input is not an object or has no such member.</returns>
    public static ReadOnlySpan<byte> Find(ReadOnlySpan<byte> json, ReadOnlySpan<byte> name)
    {
        var rest = From(json, name);
        return rest[..LengthOf(rest)];
    }

    /// <summary>Returns the raw bytes of a nested member's value, such as <c>spec.nodeName</c>.</summary>
    public static ReadOnlySpan<byte> Find(
        ReadOnlySpan<byte> json, ReadOnlySpan<byte> section, ReadOnlySpan<byte> name) =>
        Find(From(json, section), name);

    /// <summary>
    /// Like <see cref="Find(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>, but starts after another member that usually
    /// precedes this one, to avoid scanning the same bytes twice.
    /// </summary>
    /// <param name="earlier">The other member's value, as a slice of the same input.</param>
    public static ReadOnlySpan<byte> FindBehind(
        ReadOnlySpan<byte> json, ReadOnlySpan<byte> earlier, ReadOnlySpan<byte> name)
    {
        var rest = earlier.IsEmpty ? [] : FromMember(json[EndOf(json, earlier)..], name);
        return rest.IsEmpty ? Find(json, name) : rest[..LengthOf(rest)];
    }

    /// <summary>Decodes a raw value as a string. Returns "" if it is absent or not a string.</summary>
    public static string TextOf(ReadOnlySpan<byte> value)
    {
        if (value is not [(byte)'"', .. var text, _]) return "";
        if (!text.Contains((byte)'\\')) return Encoding.UTF8.GetString(text);
        var reader = new Utf8JsonReader(value);
        reader.Read();
        return reader.GetString()!;
    }

    /// <summary>Returns the offset just past a value, which must be a slice of the input.</summary>
    public static int EndOf(ReadOnlySpan<byte> json, ReadOnlySpan<byte> value)
    {
        Invariant.That(json.Overlaps(value, out var start));
        return start + value.Length;
    }

    /// <summary>Copies an object, omitting the given members.</summary>
    /// <param name="copy">The destination, which must be at least as long as the object.</param>
    /// <param name="values">
    /// Receives the range of each omitted member's value, or an empty range if it is absent.
    /// </param>
    /// <returns>The written part of the destination. Input that is not an object is copied unchanged.</returns>
    public static Span<byte> CopyWithout(
        ReadOnlySpan<byte> json, ReadOnlySpan<byte[]> names, Span<byte> copy, Span<Range> values)
    {
        values.Clear();
        if (json is not [(byte)'{', .. var rest])
        {
            json.CopyTo(copy);
            return copy[..json.Length];
        }

        var length = 0;
        while ((rest = SkipSpace(rest)) is [(byte)'"', ..])
        {
            var quoted = NameAt(rest, out var isEscaped);
            var start = json.Length - SkipSpace(rest[quoted.Length..]).Length;
            var end = start + LengthOf(json[start..]);
            var index = 0;
            while (index < names.Length && !NameEquals(quoted, isEscaped, names[index])) index++;
            if (index < names.Length) values[index] = start..end;
            else
            {
                var member = json[^rest.Length..end];
                copy[length++] = (byte)',';
                member.CopyTo(copy[length..]);
                length += member.Length;
            }

            rest = json[end..];
        }

        // The opening brace overwrites the first comma.
        length = Math.Max(length, 1);
        copy[0] = (byte)'{';
        copy[length] = (byte)'}';
        return copy[..(length + 1)];
    }

    // Returns the input from the start of the member's value.
    private static ReadOnlySpan<byte> From(ReadOnlySpan<byte> json, ReadOnlySpan<byte> name) =>
        SkipSpace(json) is [(byte)'{', .. var members] ? FromMember(members, name) : [];

    // Like From, for input that starts between two members.
    private static ReadOnlySpan<byte> FromMember(ReadOnlySpan<byte> rest, ReadOnlySpan<byte> name)
    {
        while ((rest = SkipSpace(rest)) is [(byte)'"', ..])
        {
            var quoted = NameAt(rest, out var isEscaped);
            rest = SkipSpace(rest[quoted.Length..]);
            if (NameEquals(quoted, isEscaped, name)) return rest;
            rest = rest[LengthOf(rest)..];
        }

        return [];
    }

    // Returns the leading property name, including its quotes.
    internal static ReadOnlySpan<byte> NameAt(ReadOnlySpan<byte> json, out bool isEscaped)
    {
        var end = 1 + json[1..].IndexOfAny((byte)'"', (byte)'\\');
        isEscaped = json[end] == '\\';
        return json[..(isEscaped ? LengthOfString(json) : end + 1)];
    }

    private static bool NameEquals(ReadOnlySpan<byte> quoted, bool isEscaped, ReadOnlySpan<byte> text) =>
        isEscaped ? EscapedNameEquals(quoted, text) : quoted[1..^1].SequenceEqual(text);

    private static bool EscapedNameEquals(ReadOnlySpan<byte> quoted, ReadOnlySpan<byte> text)
    {
        var reader = new Utf8JsonReader(quoted);
        return reader.Read() && reader.ValueTextEquals(text);
    }

    // The input is well-formed, so commas and colons can be skipped like whitespace.
    private static ReadOnlySpan<byte> SkipSpace(ReadOnlySpan<byte> json)
    {
        var at = 0;
        while (at < json.Length && json[at] is <= (byte)' ' or (byte)',' or (byte)':') at++;
        return json[at..];
    }

    // Returns the length of the leading value.
    internal static int LengthOf(ReadOnlySpan<byte> json) => json switch
    {
        [] => 0,
        [(byte)'"', ..] => LengthOfString(json),
        [(byte)'{' or (byte)'[', ..] => LengthOfNested(json),
        _ => json.IndexOfAny(",}] \t\r\n"u8),
    };

    private static int LengthOfString(ReadOnlySpan<byte> json)
    {
        // Each iteration stops at a backslash, and the next one resumes after the escaped byte.
        for (var at = 1; at < json.Length; at += 2)
        {
            var plainLength = json[at..].IndexOfAny((byte)'"', (byte)'\\');
            if (plainLength < 0) break;
            at += plainLength;
            if (json[at] == '"') return at + 1;
        }

        return json.Length;
    }

    // Scans 32-byte blocks with SIMD. Each mask has one bit per byte of the block.
    private static int LengthOfNested(ReadOnlySpan<byte> json)
    {
        var depth = 0;
        var inString = 0U;
        var escaped = 0UL;
        for (var block = 0; block < json.Length; block += Vector256<byte>.Count)
        {
            var bytes = json.Length - block >= Vector256<byte>.Count
                ? Vector256.Create(json[block..])
                : Padded(json[block..]);

            // Carry the escape and in-string state over from the last byte of the previous block.
            escaped = Escaped(MaskOf(bytes, '\\'), escaped >> 32);
            inString = PrefixXor(MaskOf(bytes, '"') & ~(uint)escaped) ^ (uint)((int)inString >> 31);

            // Setting this bit maps [ and ] to { and }.
            bytes |= Vector256.Create((byte)0x20);
            var opening = MaskOf(bytes, '{') & ~inString;
            var closing = MaskOf(bytes, '}') & ~inString;
            if (BitOperations.PopCount(closing) >= depth && LastClosing(opening, closing, depth) is >= 0 and var at)
            {
                return block + at + 1;
            }

            depth += BitOperations.PopCount(opening) - BitOperations.PopCount(closing);
        }

        return json.Length;
    }

    // Returns the position of the bracket that brings the depth to 0, or -1.
    private static int LastClosing(uint opening, uint closing, int depth)
    {
        for (; closing != 0; closing &= closing - 1)
        {
            var before = (closing - 1) & ~closing;
            if (--depth + BitOperations.PopCount(opening & before) == 0) return BitOperations.PopCount(before);
        }

        return -1;
    }

    // Sets the bit of each byte that follows an unescaped backslash.
    private static ulong Escaped(ulong backslashes, ulong escaped)
    {
        while ((backslashes &= ~escaped) != 0)
        {
            escaped |= 2UL << BitOperations.TrailingZeroCount(backslashes);
            backslashes &= backslashes - 1;
        }

        return escaped;
    }

    // Prefix XOR: sets the bit of each byte with an odd number of quotes up to and including it.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint PrefixXor(uint quotes)
    {
        quotes ^= quotes << 1;
        quotes ^= quotes << 2;
        quotes ^= quotes << 4;
        quotes ^= quotes << 8;
        return quotes ^ (quotes << 16);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint MaskOf(Vector256<byte> bytes, char wanted) =>
        Vector256.Equals(bytes, Vector256.Create((byte)wanted)).ExtractMostSignificantBits();

    private static Vector256<byte> Padded(ReadOnlySpan<byte> last)
    {
        Span<byte> block = stackalloc byte[Vector256<byte>.Count];
        block.Clear();
        last.CopyTo(block);
        return Vector256.Create<byte>(block);
    }
}
