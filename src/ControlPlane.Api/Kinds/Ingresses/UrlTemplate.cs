using System.Text.RegularExpressions;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>A URL or a path with some of nginx's variables.</summary>
internal static partial class UrlTemplate
{
    public const string Expected =
        "a URL whose only variables are $scheme, $host, $http_host, $request_uri and $escaped_request_uri";

    // Each can expand to the length of a request target.
    private const int VariablesMax = 8;

    public static bool IsValid(string text) => Shape().IsMatch(text) && text.AsSpan().Count('$') <= VariablesMax
        && !Variable().Replace(text, "").Contains('$');

    /// <param name="authority">The <c>Host</c> header.</param>
    /// <param name="target">The path and query, in ASCII.</param>
    public static string Expand(string template, string scheme, string host, string authority, string target) =>
        Variable().Replace(template, variable => variable.Value switch
        {
            "$scheme" => scheme,
            "$host" => host,
            "$http_host" => authority,
            "$request_uri" => target,
            _ => Uri.EscapeDataString(target),
        });

    [GeneratedRegex(@"^(/|(https?|\$scheme)://[\w$\[])[!-~]{0,2048}\z", RegexOptions.ECMAScript)]
    private static partial Regex Shape();

    [GeneratedRegex(@"\$(scheme|host|http_host|request_uri|escaped_request_uri)\b")]
    private static partial Regex Variable();
}
