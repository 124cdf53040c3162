using System.Text;

namespace ControlPlane.Api.Clients;

/// <summary>Splits a log's byte stream into lines. Use one instance per log.</summary>
public sealed class LogLines
{
    // Bounds memory use when a line has no terminator.
    private const int LineCharsMax = 16 * 1024;

    private readonly Decoder _decoder = Encoding.UTF8.GetDecoder();
    private readonly StringBuilder _rest = new();

    /// <summary>Appends the next chunk, which may end in the middle of a UTF-8 sequence.</summary>
    /// <returns>The lines that the chunk completes. A very long line is split into several.</returns>
    public IReadOnlyList<string> Add(ReadOnlySpan<byte> bytes)
    {
        var text = new char[_decoder.GetCharCount(bytes, flush: false)];
        _decoder.GetChars(bytes, text, flush: false);
        var lines = new List<string>();
        foreach (var letter in text)
        {
            if (letter != '\n') _rest.Append(letter);
            if (letter == '\n' || _rest.Length == LineCharsMax) lines.Add(FlushLine());
        }

        return lines;
    }

    /// <summary>
    /// Returns the unterminated last line at the end of the stream, or an empty list if there is none.
    /// </summary>
    public IReadOnlyList<string> End() => _rest.Length == 0 ? [] : [FlushLine()];

    private string FlushLine()
    {
        var line = _rest.ToString();
        _rest.Clear();
        return line;
    }
}
