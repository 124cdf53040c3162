using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Hosting;

/// <summary>
/// A token of the form <c>fingerprint.secret</c>. The fingerprint verifies the cluster before the secret is sent
/// (ADR 6).
/// </summary>
internal sealed record JoinToken(string Fingerprint, string Secret)
{
    private static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Whether it is a server token, which yields the cluster's keys and no node certificate.</summary>
    public bool IsForServer => Secret.StartsWith(IServerAuthority.TokenPrefix, StringComparison.Ordinal);

    /// <exception cref="UserException">The string is not a join token.</exception>
    public static JoinToken Parse(string text)
    {
        var dot = text.IndexOf('.');
        if (dot == 64 && text.Length == 97 && text[65..].All(char.IsAsciiHexDigitLower))
        {
            throw new UserException("this join token has the old, non-expiring format, which servers no longer "
                + "accept. Upgrade the servers, create a new token with `controlplane token create`, and start the "
                + "agent with it on its old data directory: it keeps its node and pods");
        }

        return dot == 64 && text.Length > 65 && text[..64].All(char.IsAsciiHexDigitLower)
            ? new(text[..64], text[65..])
            : throw new UserException("this is not a join token; create one with `controlplane token create`");
    }

    /// <summary>Fetches and verifies the cluster's CA, and returns a client configuration that trusts it.</summary>
    /// <param name="servers">One or more comma-separated URLs.</param>
    /// <exception cref="ServerUnreachableException">No server is reachable yet.</exception>
    /// <exception cref="UserException">The servers belong to another cluster.</exception>
    public async Task<ClientConfig> DiscoverAsync(string servers, CancellationToken cancellationToken)
    {
        var config = ClientConfig.ForToken(servers, Secret);
        if (IsForServer && config.Servers.FirstOrDefault(server => server.Scheme != Uri.UriSchemeHttps) is { } plain)
        {
            throw new UserException($"{plain} would receive the server token without TLS; use https://");
        }

        // The connection is untrusted. The CA that it returns is checked against the fingerprint.
        using var handler = HttpHandlers.Create(ClientTls.AcceptingAnyServer(), HttpHandlers.ProxyFor(config.Servers));
        handler.ConnectTimeout = FetchTimeout;
        using var http = new HttpClient(handler) { Timeout = FetchTimeout };
        http.MaxResponseContentBufferSize = BoundedInput.ConfigBytesMax;
        var problems = new List<string>();
        var hasResponse = false;
        foreach (var server in config.Servers)
        {
            try
            {
                var pem = await http.GetStringAsync(new Uri(server, "/cacerts"), cancellationToken);
                var authorities = new X509Certificate2Collection();
                authorities.ImportFromPem(pem);
                var matching = authorities.FirstOrDefault(
                    authority => Convert.ToHexStringLower(SHA256.HashData(authority.RawData)) == Fingerprint);
                if (matching is not null) return ClientConfig.ForToken(servers, Secret, [matching]);
                hasResponse = true;
                problems.Add($"{server} belongs to a different cluster than the token");
            }
            catch (Exception exception) when (exception is HttpRequestException or CryptographicException
                || (exception is TaskCanceledException && !cancellationToken.IsCancellationRequested))
            {
                problems.Add($"{server}: {exception.Message}");
            }
        }

        var message = $"cannot join: {string.Join("; ", problems)}";
        throw hasResponse ? new UserException(message) : new ServerUnreachableException(message, wasSent: false);
    }
}
