using System.Text.RegularExpressions;

namespace ControlPlane.Client.Configuration;

/// <param name="Line">Counted from 1.</param>
/// <param name="Value">Without quotes and comment. Null if the line has only a name.</param>
/// <param name="IsLiteral">Whether it was in single quotes, within which nothing is expanded.</param>
internal sealed record EnvEntry(int Line, string Name, string? Value, bool IsLiteral);

/// <summary>Reads <c>.env</c> files, as Compose and the dotenv libraries do.</summary>
internal static partial class EnvEntries
{
    /// <param name="dollar">What an escaped dollar sign becomes.</param>
    /// <param name="invalid">Returns the error for a line's number.</param>
    public static IEnumerable<EnvEntry> Read(string text, string dollar, Func<int, Exception> invalid)
    {
        text = text.Replace("\r\n", "\n").Replace('\r', '\n');
        var line = 1;
        for (var position = 0; position < text.Length;)
        {
            var match = Entry().Match(text, position);
            if (!match.Success) throw invalid(line);
            if (match.Groups["name"] is { Success: true } name)
            {
                yield return new(line, name.Value, ValueOf(match, dollar), match.Groups["part"].Success
                    || match.Groups["single"].Success);
            }

            position += match.Length + 1;
            line += match.ValueSpan.Count('\n') + 1;
        }
    }

    private static string? ValueOf(Match match, string dollar)
    {
        if (match.Groups["single"] is { Success: true } single) return single.Value.Replace(@"\'", "'");
        if (match.Groups["double"] is { Success: true } quoted) return Unescape(quoted.Value, dollar);
        if (match.Groups["plain"] is { Success: true } plain)
        {
            return plain.Value.Split([" #", "\t#"], StringSplitOptions.None)[0].Trim();
        }

        var parts = match.Groups["part"];
        return parts.Success ? string.Concat(parts.Captures.Select(part => part.Value)) : null;
    }

    private static string Unescape(string quoted, string dollar) => Escape().Replace(quoted, escape =>
        escape.Value[1] switch { 'n' => "\n", 'r' => "\r", 't' => "\t", '$' => dollar, var other => $"{other}" });

    // The parts are a shell's quoting of an apostrophe: 'it'\''s' or 'it'"'"'s'.
    [GeneratedRegex("""
        \G(?>[\ \t]*) (export[\ \t]+)?
        ((?<name>[\w.\[\]-]+) (?>[\ \t]*)
          ([=:] ((?>[\ \t]*) (?>'(?<single>(\\'|[^'])*)' | "(?<double>(\\[\s\S]|[^"\\])*)")
            | (?>('(?<part>[^']*)' | \\(?<part>') | "(?<part>'+)")+)
            | (?![\ \t]*['"]) (?>(?<plain>.*))))?)?
        [\ \t]* (\#.*)? $
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex Entry();

    [GeneratedRegex("""\\[nrt$"\\]""")]
    private static partial Regex Escape();
}
