using System.Text.RegularExpressions;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Reads a snippet of nginx's configuration that only sets literal headers. Pure.</summary>
internal static partial class HeaderSnippet
{
    // These bound what one response carries.
    public const int LengthMax = 16 * 1024, RulesMax = 64;

    // Setting these could change where a message ends, or which site the pod serves.
    private static readonly string[] FramingHeaders =
        ["host", "content-length", "transfer-encoding", "connection", "upgrade", "te", "expect"];

    public static bool MaySet(string name) =>
        Name().IsMatch(name) && !FramingHeaders.Contains(name.ToLowerInvariant().Replace('_', '-'));

    /// <param name="rest">The snippet from the first directive that is not supported.</param>
    /// <returns>Null if there is such a directive.</returns>
    public static List<HeaderRule>? Parse(string snippet, out string rest)
    {
        rest = snippet;
        if (snippet.Length > LengthMax) return null;
        List<HeaderRule> rules = [];
        for (var position = 0; ;)
        {
            position += Comments().Match(snippet, position).Length;
            rest = snippet[position..];
            if (rest == "") return rules;
            var directive = Directive().Match(snippet, position);
            var parsed = RulesOf([.. directive.Groups["word"].Captures.Select(word => word.Value)]);
            if (parsed is null || !parsed.All(IsLiteral) || rules.Count + parsed.Length > RulesMax) return null;
            rules.AddRange(parsed);
            position += directive.Length;
        }
    }

    private static HeaderRule[]? RulesOf(string[] words) => words switch
    {
        // The proxy passes WebSockets on without these.
        ["proxy_http_version", "1.1"] or ["proxy_set_header", "Upgrade", "$http_upgrade"] => [],
        ["proxy_set_header", "Connection", "upgrade" or "Upgrade" or "$connection_upgrade"] => [],
        ["proxy_set_header", var name, var value] => [new(HeaderAction.SetOnRequest, name, value)],
        ["add_header", var name, var value] => [new(HeaderAction.Add, name, value)],
        ["add_header", var name, var value, "always"] => [new(HeaderAction.AddAlways, name, value)],
        ["more_set_headers", _, ..] => [.. words.Skip(1).Select(RuleOfLine)],
        ["more_clear_headers", _, ..] => [.. words.Skip(1).Select(name => new HeaderRule(HeaderAction.Set, name, ""))],
        _ => null,
    };

    private static HeaderRule RuleOfLine(string line)
    {
        var parts = line.Split(':', 2, StringSplitOptions.TrimEntries);
        return new(HeaderAction.Set, parts[0], parts is [_, var value] ? value : "");
    }

    // A hyphen starts an option of more_set_headers.
    private static bool IsLiteral(HeaderRule rule) => MaySet(rule.Name) && rule.Name[0] != '-'
        && !rule.Value.Contains('$') && !rule.Value.AsSpan().ContainsAnyExceptInRange(' ', '~');

    [GeneratedRegex(@"\G(?>[ \t\r\n]+|#[^\n]*)*")]
    private static partial Regex Comments();

    // Without escapes and blocks. The atomic groups keep it linear.
    [GeneratedRegex("""\G(?>(?>"(?<word>[^"\\]*)"|'(?<word>[^'\\]*)'|(?<word>[^\s;"'\\{}#]+))([ \t\r\n]+|(?=;)))+;""")]
    private static partial Regex Directive();

    [GeneratedRegex(@"^[A-Za-z0-9_-]{1,128}\z")]
    private static partial Regex Name();
}
