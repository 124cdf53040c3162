using System.Collections.Immutable;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Client.Configuration;

/// <summary>
/// The settings for connecting to a cluster. The creator is responsible for disposing the certificates.
/// </summary>
public sealed record ClientConfig
{
    /// <summary>
    /// One or more equivalent servers. They are tried in order, starting with the last one that worked.
    /// </summary>
    public required ImmutableArray<Uri> Servers { get; init; }

    /// <summary>The CAs to trust for server certificates. If empty, the system's root CAs are used.</summary>
    public X509Certificate2Collection CertificateAuthorities { get; init; } = [];

    /// <summary>
    /// Returns what the cluster last reported, which overrides <see cref="CertificateAuthorities"/>, or null. Optional.
    /// </summary>
    public Func<ClusterTrust?>? Trust { get; init; }

    /// <summary>The CAs of <see cref="Trust"/> if it has any, and otherwise the configured ones.</summary>
    public X509Certificate2Collection CurrentAuthorities => Trust?.Invoke()?.Authorities ?? CertificateAuthorities;

    /// <summary>
    /// Returns the client certificate with its private key. Called for each new connection to allow rotation. Optional.
    /// </summary>
    public Func<X509Certificate2>? ClientCertificate { get; init; }

    /// <summary>
    /// Returns <see cref="ClientCertificate"/> with its chain, which each handshake otherwise builds again. It is not
    /// called for each connection, so its owner must reconnect after a rotation. Optional.
    /// </summary>
    public Func<SslStreamCertificateContext>? ClientCertificateContext { get; init; }

    /// <summary>Returns the bearer token. Called for each request to allow rotation. Optional.</summary>
    public Func<string>? BearerToken { get; init; }

    /// <summary>Whether to accept any server certificate. Set this only if the user's kubeconfig requests it.</summary>
    public bool SkipsServerVerification { get; init; }

    /// <summary>The name to expect in server certificates, if it differs from the URL's host.</summary>
    public string? ServerName { get; init; }

    /// <summary>The namespace for commands that do not specify one.</summary>
    public string Namespace { get; init; } = "default";

    /// <summary>The origin of this configuration, for error messages.</summary>
    public string Source { get; init; } = "";

    /// <summary>The <c>User-Agent</c> header.</summary>
    public string UserAgent { get; init; } = "controlplane";

    /// <summary>The source of the token and the certificate if that is an exec plug-in, and otherwise null.</summary>
    internal ExecCredentials? Exec { get; private init; }

    /// <summary>Creates a configuration from server addresses and a token, as a joining agent does.</summary>
    /// <param name="servers">One or more URLs, separated by commas.</param>
    /// <exception cref="KubeConfigException">An address is invalid.</exception>
    public static ClientConfig ForToken(
        string servers, string token, X509Certificate2Collection? authorities = null) => new()
        {
            Servers = ParseServers(servers, "--server"),
            BearerToken = () => token,
            CertificateAuthorities = authorities ?? [],
            Source = "--server",
        };

    /// <summary>Runs the plug-in now, because only its result shows whether TLS needs a certificate.</summary>
    internal ClientConfig With(ExecCredentials exec) => this with
    {
        Exec = exec,
        BearerToken = () => exec.Get().Token,
        ClientCertificate = exec.Get().Certificate is { } first ? () => exec.Get().Certificate ?? first : null,
    };

    internal static ImmutableArray<Uri> ParseServers(string servers, string source)
    {
        var parsed = ImmutableArray.CreateBuilder<Uri>();
        foreach (var text in servers.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            var withScheme = text.Contains("://", StringComparison.Ordinal) ? text : $"https://{text}";
            if (!Uri.TryCreate(withScheme, UriKind.Absolute, out var uri) || uri.Scheme is not ("https" or "http")
                || uri.Host.Length == 0)
            {
                throw new KubeConfigException($"{source}: \"{text}\" is not a server address; write it as"
                    + " https://host:port");
            }

            parsed.Add(uri);
        }

        if (parsed.Count == 0)
        {
            throw new KubeConfigException($"{source}: no server address; write it as https://host:port");
        }

        return parsed.ToImmutable();
    }
}
