using System.Diagnostics.CodeAnalysis;
using System.Text;

namespace ControlPlane.Platform;

/// <summary>
/// The subset of HPACK (RFC 7541) needed to find a literal <c>:authority</c> in a header block and correct it.
/// </summary>
/// <remarks>
/// The receiver's dynamic table gets the shorter value. That never changes what an index refers to: the entry can only
/// be evicted later than the sender expects. For example, <c>41 8C 9D 29 AE E3 …</c> (a literal with name index 1 and
/// twelve Huffman-coded bytes for <c>http://…</c>) becomes <c>41 09 …</c> (nine plain bytes).
/// </remarks>
internal static class HeaderBlock
{
    // The index of ":authority" in the static table.
    private const int AuthorityName = 1;

    private static readonly string[] Schemes = ["http://", "https://"];

    private static readonly Dictionary<(int Bits, int Code), char> Symbols = MakeSymbols();

    /// <summary>
    /// Strips a scheme, or replaces a path. Returns false if there is neither, or the block cannot be parsed.
    /// </summary>
    public static bool TryCorrectAuthority(ReadOnlySpan<byte> block, [NotNullWhen(true)] out byte[]? corrected)
    {
        corrected = null;
        for (var at = 0; at < block.Length;)
        {
            var first = block[at];
            var prefixBits = first switch
            {
                >= 0x80 => 7, // An indexed field.
                >= 0x40 => 6, // A literal with indexing.
                >= 0x20 => 5, // A table size update.
                _ => 4, // A literal without indexing.
            };
            if (!TryReadInteger(block, prefixBits, ref at, out var name)) return false;
            if (prefixBits is 7 or 5) continue;
            if (name == 0 && !TryReadString(block, ref at, out _, out _)) return false;
            var start = at;
            if (!TryReadString(block, ref at, out var value, out var isCoded)) return false;
            if (name != AuthorityName) continue;

            var authority = isCoded ? Decode(value) : Encoding.ASCII.GetString(value);
            var scheme = Schemes.FirstOrDefault(
                scheme => authority is not null && authority.StartsWith(scheme, StringComparison.Ordinal));
            if (scheme is null && authority is not ['/' or '%', ..]) return false;
            var plain = Encoding.ASCII.GetBytes(scheme is null ? "u" : authority![scheme.Length..]);
            // Longer values need a multi-byte length. No realistic host and port is that long.
            if (plain.Length >= 127) return false;
            corrected = [.. block[..start], (byte)plain.Length, .. plain, .. block[at..]];
            return true;
        }

        return false;
    }

    private static bool TryReadInteger(ReadOnlySpan<byte> block, int prefixBits, ref int at, out int value)
    {
        value = 0;
        if (at >= block.Length) return false;
        var mask = (1 << prefixBits) - 1;
        value = block[at++] & mask;
        if (value < mask) return true;
        for (var shift = 0; shift <= 21; shift += 7)
        {
            if (at >= block.Length) return false;
            value += (block[at] & 0x7F) << shift;
            if (block[at++] < 0x80) return true;
        }

        return false;
    }

    private static bool TryReadString(
        ReadOnlySpan<byte> block, ref int at, out ReadOnlySpan<byte> value, out bool isCoded)
    {
        value = default;
        isCoded = at < block.Length && block[at] >= 0x80;
        if (!TryReadInteger(block, 7, ref at, out var length) || length > block.Length - at) return false;
        value = block.Slice(at, length);
        at += length;
        return true;
    }

    /// <summary>
    /// Decodes a Huffman string. Returns null if it has a character that the table lacks.
    /// </summary>
    private static string? Decode(ReadOnlySpan<byte> coded)
    {
        var text = new StringBuilder();
        int code = 0, bits = 0;
        foreach (var one in coded)
        {
            for (var bit = 7; bit >= 0; bit--)
            {
                code = code << 1 | (one >> bit & 1);
                bits++;
                if (Symbols.TryGetValue((bits, code), out var symbol))
                {
                    text.Append(symbol);
                    code = 0;
                    bits = 0;
                }
                else if (bits > 13)
                {
                    return null;
                }
            }
        }

        // The last byte is padded with ones.
        return bits < 8 && code == (1 << bits) - 1 ? text.ToString() : null;
    }

    /// <summary>
    /// Builds the Huffman table of RFC 7541, appendix B, for the characters of URLs and paths. Codes of equal length
    /// are consecutive.
    /// </summary>
    private static Dictionary<(int Bits, int Code), char> MakeSymbols()
    {
        var symbols = new Dictionary<(int, int), char>();
        Add(5, 0b00000, "012aceiost");
        Add(6, 0b010100, " %-./3456789=A_bdfghlmnpru");
        Add(7, 0b1011100, ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz");
        Add(8, 0b11111000, "&*,;XZ");
        Add(13, 0b1111111111011, "[");
        Add(13, 0b1111111111100, "]");
        return symbols;

        void Add(int bits, int first, string characters)
        {
            for (var index = 0; index < characters.Length; index++)
            {
                symbols.Add((bits, first + index), characters[index]);
            }
        }
    }
}
