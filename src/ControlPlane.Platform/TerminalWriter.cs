using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Platform;

/// <summary>
/// Standard output or standard error of a command. It escapes whatever it is given, so callers need not know which
/// strings come from users. Thread-safe, and each call is one write.
/// </summary>
/// <remarks>
/// Only an interpolated string that is passed directly can have line breaks and colors. Once it has become a
/// <see cref="string"/>, as in a conditional or when a plain literal is added to it, it is escaped as a whole.
/// </remarks>
internal sealed class TerminalWriter(TextWriter writer)
{
    private static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    public static TerminalWriter Null { get; } = new(TextWriter.Null);

    /// <summary>
    /// The underlying writer, for container logs and for formats that have their own escaping.
    /// <c>TerminalOutputTests</c> lists the files that may use it.
    /// </summary>
    public TextWriter Unescaped { get; } = TextWriter.Synchronized(writer);

    /// <summary>Writes exactly one line.</summary>
    public void WriteLine(string line = "") => Unescaped.WriteLine(PrintableText.Escape(line));

    public void WriteLine(PrintableText text) => Unescaped.WriteLine(text.ToString());

    public void Write(PrintableText text) => Unescaped.Write(text.ToString());

    /// <summary>Writes exactly one line for each string.</summary>
    public void WriteLines(IEnumerable<string> lines) =>
        Unescaped.Write(string.Concat(lines.Select(line => PrintableText.Escape(line) + Unescaped.NewLine)));

    /// <summary>Writes a document without loss, followed by a line break.</summary>
    /// <param name="options">Null to indent by two spaces.</param>
    public void WriteJson(JsonNode document, JsonSerializerOptions? options = null) =>
        Unescaped.WriteLine(PrintableText.EscapeJson(document.ToJsonString(options ?? Indented)));

    /// <summary>Writes a document without loss, on one line.</summary>
    public void WriteJsonLine(JsonNode document) =>
        Unescaped.WriteLine(PrintableText.EscapeJson(document.ToJsonString()));

    public void Flush() => Unescaped.Flush();
}
