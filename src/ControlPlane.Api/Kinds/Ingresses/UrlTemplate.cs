using System.Text.RegularExpressions;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>A URL or a path with some of nginx's variables.</summary>
internal static partial class UrlTemplate
{
    public const string Variables = "whose only variables are $scheme, $host, $http_host, $request_uri, "
        + "$escaped_request_uri, $request_method, $is_args and $args";

    public const string Expected = $"a URL {Variables}";

    // Each can expand to the length of a request target.
    private const int VariablesMax = 8;

    public static bool IsValid(string text) => Shape().IsMatch(text) && text.AsSpan().Count('$') <= VariablesMax
        && !Variable().Replace(text, "").Contains('$');

    /// <param name="authority">The <c>Host</c> header.</param>
    /// <param name="target">The path and query, in ASCII.</param>
    public static string Expand(
        string template, string method, string scheme, string host, string authority, string target) =>
        Variable().Replace(template, variable => variable.Value switch
        {
            "$scheme" => scheme,
            "$host" => host,
            "$http_host" => authority,
            "$request_uri" => target,
            "$request_method" => Uri.EscapeDataString(method),
            "$is_args" => QueryOf(target) == "" ? "" : "?",
            "$args" => QueryOf(target),
            _ => Uri.EscapeDataString(target),
        });

    private static string QueryOf(string target) => target.Split('?', 2) is [_, var query] ? query : "";

    [GeneratedRegex(@"^(/|(https?|\$scheme)://[\w$\[])[!-~]{0,2048}\z", RegexOptions.ECMAScript)]
    private static partial Regex Shape();

    [GeneratedRegex(@"\$(scheme|host|http_host|request_uri|escaped_request_uri|request_method|is_args|args)\b")]
    private static partial Regex Variable();
}
