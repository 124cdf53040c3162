using System.Globalization;
using System.Net;

namespace ControlPlane.Client.Http;

/// <summary>Reads <c>HTTP_PROXY</c>, <c>HTTPS_PROXY</c> and <c>NO_PROXY</c> as Go programs such as kubectl do. Unlike
/// .NET's default, it never proxies loopback, and <c>NO_PROXY</c> may hold CIDR ranges and ports.</summary>
public sealed class EnvironmentProxy : IWebProxy, ICredentials
{
    private readonly Uri? _http;
    private readonly Uri? _https;
    private readonly string[] _exceptions;

    /// <param name="variable">Looks up an environment variable.</param>
    public EnvironmentProxy(Func<string, string?> variable)
    {
        string? NonEmpty(string name) => variable(name) is { Length: > 0 } value ? value : null;
        string? Read(string name) => NonEmpty(name) ?? NonEmpty(name.ToLowerInvariant());
        _http = Parse(Read("HTTP_PROXY") ?? Read("ALL_PROXY"));
        _https = Parse(Read("HTTPS_PROXY") ?? Read("ALL_PROXY"));
        _exceptions = (Read("NO_PROXY") ?? "").ToLowerInvariant()
            .Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        Credentials = this;
    }

    /// <summary>The proxy credentials. Defaults to the user and password in the proxy's URL.</summary>
    public ICredentials? Credentials { get; set; }

    /// <summary>Returns the proxy's URL without credentials, or null to connect directly.</summary>
    public Uri? GetProxy(Uri destination)
    {
        if ((destination.Scheme is "https" or "wss" ? _https : _http) is not { } proxy) return null;
        var host = destination.IdnHost.ToLowerInvariant();
        var address = IPAddress.TryParse(host, out var parsed) ? parsed : null;
        var isDirect = host == "localhost" || address is not null && IPAddress.IsLoopback(address)
            || _exceptions.Any(exception => Matches(exception, host, address, destination.Port));
        return isDirect ? null : new($"{proxy.Scheme}://{proxy.Authority}");
    }

    /// <inheritdoc/>
    public bool IsBypassed(Uri host) => GetProxy(host) is null;

    NetworkCredential? ICredentials.GetCredential(Uri uri, string authType) =>
        new[] { _https, _http }.FirstOrDefault(proxy => proxy?.Authority == uri.Authority && proxy.UserInfo.Length > 0)
            ?.UserInfo.Split(':', 2) is { } parts
            ? new(Uri.UnescapeDataString(parts[0]), Uri.UnescapeDataString(parts.ElementAtOrDefault(1) ?? "")) : null;

    private static Uri? Parse(string? text) => text is not null && Uri.TryCreate(
        text.Contains("://", StringComparison.Ordinal) ? text : $"http://{text}", UriKind.Absolute, out var url)
        ? url : null;

    private static bool Matches(string exception, string host, IPAddress? address, int port)
    {
        if (exception == "*") return true;
        if (IPNetwork.TryParse(exception, out var range)) return address is not null && range.Contains(address);
        if (IPEndPoint.TryParse(exception, out var endpoint))
        {
            return endpoint.Address.Equals(address) && (endpoint.Port == 0 || endpoint.Port == port);
        }

        // "example.com" matches that host and its subdomains. ".example.com" and "*.example.com" match only subdomains.
        var parts = exception.TrimStart('*').Split(':', 2);
        return (parts.Length == 1 || parts[1] == port.ToString(CultureInfo.InvariantCulture))
            && (host == parts[0] || host.EndsWith($".{parts[0].TrimStart('.')}", StringComparison.Ordinal));
    }
}
