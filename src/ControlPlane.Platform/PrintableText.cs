using System.Buffers;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace ControlPlane.Platform;

/// <summary>
/// An interpolated string that is safe to print on a terminal. Its literal parts are ours, and keep their line breaks
/// and colors. Every hole is escaped, unless it is a <see cref="PrintableText"/> itself.
/// </summary>
/// <remarks>
/// Without escaping, anyone who can write an object could forge lines in an administrator's output, hide or reorder
/// text, and retitle or type into the terminal.
/// </remarks>
[InterpolatedStringHandler]
internal sealed class PrintableText(int literalLength, int formattedCount)
{
    // No line of ours starts with a bar.
    private const string QuoteMark = "| ";

    private static readonly SearchValues<char> Unprintable = SearchValues.Create(
    [
        .. Range('\0', '\x1f'), // C0
        .. Range('\x7f', '\x9f'), // DEL and C1
        .. Range('\u2028', '\u202e'), // Line and paragraph separators, bidi embeddings and overrides
        .. Range('\u2066', '\u2069'), // Bidi isolates
    ]);

    private readonly StringBuilder _text = new(literalLength + (16 * formattedCount));

    /// <summary>
    /// Returns the string as one line without control characters: <c>\n</c>, <c>\t</c>, <c>^[</c> for ESC as in
    /// kubectl, <c>\x9b</c> and <c>\u202e</c>. Escaping the result again does not change it.
    /// </summary>
    public static string Escape(string text) => Replace(text, character => character switch
    {
        '\n' => @"\n",
        '\t' => @"\t",
        < ' ' => $"^{(char)(character + '@')}",
        <= '\xff' => $@"\x{(int)character:x2}",
        _ => $@"\u{(int)character:x4}",
    });

    /// <summary>Returns equivalent JSON, in which the characters that an encoder may leave are escaped too.</summary>
    // Valid JSON has C0 characters only as whitespace, and the others only in strings.
    public static string EscapeJson(string json) =>
        Replace(json, character => character < ' ' ? character.ToString() : $@"\u{(int)character:x4}");

    /// <summary>
    /// Escapes a string that may have several lines, such as a server's error or a file in a ConfigMap. The lines after
    /// the first are marked with a bar, so that they cannot pass for ours. A tab becomes four spaces.
    /// </summary>
    /// <param name="column">Where the text of those lines starts, counting from 0. At least 2.</param>
    public static PrintableText Quote(string text, int column = 4)
    {
        var lines = text.TrimEnd('\n').Replace("\t", "    ").Split('\n').Select(Escape);
        var quoted = new PrintableText(text.Length, 0);
        quoted._text.AppendJoin(Environment.NewLine + QuoteMark.PadLeft(column), lines);
        return quoted;
    }

    /// <summary>For the compiler only: the value is not escaped.</summary>
    public void AppendLiteral(string value) => _text.Append(value);

    public void AppendFormatted(PrintableText? value) => _text.Append(value?._text);

    public void AppendFormatted<T>(T value, int alignment = 0, string? format = null)
    {
        var formatted = value is IFormattable formattable
            ? formattable.ToString(format, CultureInfo.InvariantCulture)
            : value?.ToString();
        var escaped = Escape(formatted ?? "");
        _text.Append(alignment < 0 ? escaped.PadRight(-alignment) : escaped.PadLeft(alignment));
    }

    public override string ToString() => _text.ToString();

    private static string Replace(string text, Func<char, string> replacementOf)
    {
        if (!text.AsSpan().ContainsAny(Unprintable)) return text;
        var result = new StringBuilder(text.Length + 16);
        foreach (var character in text)
        {
            if (Unprintable.Contains(character)) result.Append(replacementOf(character));
            else result.Append(character);
        }

        return result.ToString();
    }

    private static IEnumerable<char> Range(char first, char last) =>
        Enumerable.Range(first, last - first + 1).Select(code => (char)code);
}
