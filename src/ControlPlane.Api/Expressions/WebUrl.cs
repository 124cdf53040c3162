using System.Text.RegularExpressions;

namespace ControlPlane.Api.Expressions;

/// <summary>The unnormalized components of a URL.</summary>
/// <param name="Host">The host, including any port.</param>
/// <param name="Query">The query, without the question mark.</param>
internal sealed partial record WebUrl(string Scheme, string Host, string Path, string Query)
{
    /// <summary>The host without the port or the brackets of an IPv6 address.</summary>
    public string HostName => Host.StartsWith('[')
        ? Host[1..Host.IndexOf(']')]
        : Host.Split(':')[0];

    /// <summary>The port, or "" if there is none.</summary>
    public string Port =>
        Host.LastIndexOf(':') is var colon && colon > Host.LastIndexOf(']') ? Host[(colon + 1)..] : "";

    /// <summary>The percent-encoded path.</summary>
    public string EscapedPath => string.Concat(Path.EnumerateRunes().Select(letter =>
        letter.IsAscii && !" \"<>\\^`{|}".Contains((char)letter.Value)
            ? letter.ToString()
            : Uri.EscapeDataString(letter.ToString())));

    /// <summary>Parses an absolute URL or an absolute path.</summary>
    /// <returns>Null if the string is neither.</returns>
    public static WebUrl? TryParse(string text)
    {
        var match = Form().Match(text);
        return match.Success
            ? new(match.Groups["scheme"].Value.ToLowerInvariant(), match.Groups["host"].Value,
                match.Groups["path"].Value, match.Groups["query"].Value)
            : null;
    }

    /// <summary>Returns the values of each query parameter.</summary>
    public MapValue ReadQuery() => MapValue.Of(Query.Split('&').Where(part => part.Length > 0)
        .Select(part => part.Split('=', 2))
        .GroupBy(part => Unescape(part[0]), part => (object?)Unescape(part.Length > 1 ? part[1] : ""))
        .ToDictionary(values => (object)values.Key, values => (object?)ListValue.Of([.. values])));

    private static string Unescape(string text) => Uri.UnescapeDataString(text.Replace('+', ' '));

    private const string Authority =
        @"(?:[^/?#\s]*@)?(?<host>\[[0-9A-Fa-f:.]+\](?::[0-9]*)?|[^/?#@:\[\]\s\\^`{|}]*(?::[0-9]*)?)(?=[/?#]|\z)";

    private const string SchemePart = @"(?<scheme>[A-Za-z][A-Za-z0-9+.\-]*):";

    private const string Rest = @"(?<path>(?:[^?#%\x00-\x1f\x7f]|%[0-9A-Fa-f]{2})*)"
        + @"(?:\?(?<query>[^#\x00-\x1f\x7f]*))?(?:#[^\x00-\x1f\x7f]*)?\z";

    // After "scheme://" the authority must be valid. It cannot be matched as part of the path.
    [GeneratedRegex($"^(?:{SchemePart}(?://{Authority}|(?!//))|(?=/)){Rest}")]
    private static partial Regex Form();
}
