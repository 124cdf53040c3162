using System.Text.RegularExpressions;

namespace ControlPlane.Client.Yaml;

/// <summary>The syntax of <c>.env</c> files, as Compose and the dotenv libraries read them.</summary>
internal static partial class EnvSyntax
{
    /// <summary>Resolves the escapes between double quotes.</summary>
    /// <param name="dollar">What an escaped dollar sign becomes.</param>
    public static string Unescape(string quoted, string dollar) => Escape().Replace(quoted, escape =>
        escape.Value[1] switch { 'n' => "\n", 'r' => "\r", 't' => "\t", '$' => dollar, var other => $"{other}" });

    /// <summary>Matches one entry, with the groups <c>name</c> and <c>value</c>, or else <c>invalid</c>.</summary>
    [GeneratedRegex("""
        ^(?>[\ \t]*) (export[\ \t]+)?
        ((?<name>[\w.\[\]-]+) (?>[\ \t]*)
          ([=:](?>[\ \t]*) (?<value>(?>'(\\'|[^'])*' | "(\\[\s\S]|[^"\\])*" | (?!['"]).*)))?)?
        [\ \t]* (\#.*)? $ | ^(?<invalid>.+)
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.Multiline)]
    public static partial Regex Line();

    [GeneratedRegex("""\\[nrt$"\\]""")]
    private static partial Regex Escape();
}
