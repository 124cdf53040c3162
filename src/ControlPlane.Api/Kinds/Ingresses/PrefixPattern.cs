using System.Text.RegularExpressions;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>
/// A path that ingress-nginx reads as a regular expression: a literal prefix, and one of the usual endings. A tenant's
/// own expression is never compiled, because all hosts share the proxy's CPU and memory.
/// </summary>
/// <param name="Prefix">What every matching path starts with, in any case.</param>
/// <param name="Ending">Matches the rest of a path. Null if the expression is not supported.</param>
internal sealed record PrefixPattern(string Prefix, Regex? Ending)
{
    private const string Operators = @"\^$*+?()[]{}|";

    private static readonly (string Text, Regex Matcher)[] Endings =
    [
        .. new[] { "", "$", "/?$", ".*", "/*", "(.*)", "(.+)", "/?(.*)", "(/.*)", "(/.*)?", "(/|$)", "(/|$)(.*)" }
            .Concat(["($|/)(.*)", "()(.*)", "(.*)$", "(/|$)(.*)$"]).Select(text => (text, new Regex($"^{text}"))),
    ];

    public static PrefixPattern Parse(string path)
    {
        foreach (var (text, matcher) in Endings)
        {
            if (!path.EndsWith(text, StringComparison.Ordinal)) continue;
            var prefix = path[..^text.Length].Replace(@"\.", ".");
            if (!prefix.AsSpan().ContainsAny(Operators)) return new(prefix, matcher);
        }

        // An alternative need not share the prefix, and a quantifier makes the character before it optional.
        if (path.Replace("(/|$)", "").Contains('|')) return new("", null);
        var end = path.AsSpan().IndexOfAny(Operators);
        if (end > 0 && path[end] is '*' or '+' or '?' or '{') end--;
        return new(path[..end], null);
    }

    /// <summary>For an expression that is not supported, returns whether it could match.</summary>
    public bool Matches(string path) => path.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase)
        && Ending?.IsMatch(path.AsSpan(Prefix.Length)) != false;
}
