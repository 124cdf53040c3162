using System.Text;

namespace ControlPlane.Client.Yaml;

/// <summary>Decodes text files in the encodings that editors and shells produce.</summary>
public static class TextEncodings
{
    /// <summary>
    /// Decodes UTF-8, UTF-16 or UTF-32 and drops the byte order mark. Without a mark, the zero bytes of an ASCII first
    /// character identify the encoding.
    /// </summary>
    /// <param name="decoded">The text, with U+FFFD in place of invalid bytes.</param>
    /// <returns>False if there are invalid bytes.</returns>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, out string decoded)
    {
        var encoding = bytes switch
        {
            [0xFF, 0xFE, 0, 0, ..] or [_, 0, 0, 0, ..] => Encoding.UTF32,
            [0, 0, 0xFE, 0xFF, ..] or [0, 0, 0, _, ..] => new UTF32Encoding(bigEndian: true, byteOrderMark: true),
            [0xFF, 0xFE, ..] or [_, 0, ..] => Encoding.Unicode,
            [0xFE, 0xFF, ..] or [0, _, ..] => Encoding.BigEndianUnicode,
            _ => Encoding.UTF8,
        };
        if (bytes.StartsWith(encoding.Preamble)) bytes = bytes[encoding.Preamble.Length..];
        decoded = encoding.GetString(bytes);
        return !decoded.Contains('\uFFFD') || bytes.SequenceEqual(encoding.GetBytes(decoded));
    }
}
