using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Security;

/// <summary>
/// An agent's client certificate, stored in <c>kubeconfig</c> in its data directory. It is obtained once with a join
/// token or an administrator's kubeconfig, reloaded on each start, and renewed while the agent runs.
/// </summary>
internal sealed class NodeCredentials
{
    // The server reads at most 64 KiB of a join request.
    private const int PodUidsMax = 1000;

    // Renewal starts two thirds into a one-year lifetime, which leaves four months for retries.
    private static readonly TimeSpan RenewalRetryInterval = TimeSpan.FromHours(1);

    // Timers support delays of at most 49 days.
    private static readonly TimeSpan DelayMax = TimeSpan.FromDays(1);

    private readonly string _path;
    private readonly NodeScope _scope;
    private readonly TimeProvider _time;
    private volatile X509Certificate2 _certificate;

    private NodeCredentials(string path, NodeScope scope, ClientConfig config, TimeProvider time)
    {
        _path = path;
        _scope = scope;
        _time = time;
        _certificate = config.ClientCertificate!();
        Config = config with
        {
            ClientCertificate = () => _certificate,
            BearerToken = null,
            UserAgent = "controlplane-agent",
        };
    }

    /// <summary>The client configuration. Each new connection uses the current certificate.</summary>
    public ClientConfig Config { get; }

    /// <summary>
    /// Loads the stored certificate. Returns null if it is missing, has expired or is for other nodes.
    /// </summary>
    /// <param name="servers">The current server URLs, or null to use the stored ones.</param>
    public static NodeCredentials? Open(string directory, NodeScope scope, string? servers, TimeProvider time)
    {
        var path = PathIn(directory);
        if (!File.Exists(path)) return null;
        var config = KubeConfig.Load(path).Resolve();
        if (config.ClientCertificate?.Invoke() is not { } certificate
            || certificate.GetNameInfo(X509NameType.SimpleName, false) != scope.UserName)
        {
            return null;
        }

        if (certificate.NotAfter.ToUniversalTime() <= time.GetUtcNow().UtcDateTime) return null;
        if (servers is not null) config = config with { Servers = ClientConfig.ForToken(servers, "").Servers };
        return new(path, scope, config, time);
    }

    /// <summary>Requests a certificate from a server and stores it.</summary>
    /// <param name="bootstrap">
    /// The bootstrap configuration, with a join token or an administrator's certificate.
    /// </param>
    /// <exception cref="ServerUnreachableException">
    /// No server is reachable yet, or the cluster has no leader.
    /// </exception>
    /// <exception cref="CommandException">The server rejected the request. The message gives the next step.</exception>
    public static async Task<NodeCredentials> JoinAsync(string directory,
        NodeScope scope, ClientConfig bootstrap, TimeProvider time, CancellationToken cancellationToken)
    {
        using var connection = new ApiConnection(bootstrap);
        var path = PathIn(directory);
        await RequestAsync(connection, path, scope, bootstrap, cancellationToken);
        return new(path, scope, KubeConfig.Load(path).Resolve(), time);
    }

    /// <summary>Renews the certificate each time two thirds of its lifetime have passed, until canceled.</summary>
    public async Task RenewAsync(ApiConnection connection, ILogger logger, CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var certificate = _certificate;
                var due = certificate.NotAfter.ToUniversalTime() - ((certificate.NotAfter - certificate.NotBefore) / 3);
                var wait = due - _time.GetUtcNow().UtcDateTime;
                if (wait > TimeSpan.Zero)
                {
                    await Task.Delay(wait < DelayMax ? wait : DelayMax, _time, cancellationToken);
                    continue;
                }

                try
                {
                    _certificate = await RequestAsync(connection, _path, _scope, Config, cancellationToken);
                    logger.LogInformation("the certificate of {Nodes} was renewed until {End:yyyy-MM-dd}",
                        _scope, _certificate.NotAfter.ToUniversalTime());
                }
                catch (Exception rejection) when (rejection is CommandException
                    or ServerUnreachableException or IOException or UnauthorizedAccessException)
                {
                    logger.LogWarning(
                        "the certificate of {Nodes} expires on {End:yyyy-MM-dd} and could not be renewed yet: {Reason}",
                        _scope, certificate.NotAfter.ToUniversalTime(), rejection.Message);
                    await Task.Delay(RenewalRetryInterval, _time, cancellationToken);
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Shutting down.
        }
    }

    private static async Task<X509Certificate2> RequestAsync(ApiConnection connection,
        string path, NodeScope scope, ClientConfig config, CancellationToken cancellationToken)
    {
        // The private key never leaves this host. The server sees only the CSR.
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=agent", key, HashAlgorithmName.SHA256).CreateSigningRequestPem();
        var body = new JsonObject { ["node"] = scope.Pattern, ["certificateRequest"] = request };
        // Lets an agent without a certificate prove that it owns an existing node.
        var pods = new DirectoryInfo(Path.Combine(Path.GetDirectoryName(path)!, "pods"));
        if (pods.Exists && !File.Exists(path))
        {
            body["podUids"] = new JsonArray([.. pods.EnumerateDirectories().Take(PodUidsMax).Select(pod => pod.Name)]);
        }

        JsonNode? response;
        try
        {
            response = JsonNode.Parse(await connection.FetchAsync(HttpMethod.Post, INodeAuthority.JoinPath,
                Encoding.UTF8.GetBytes(body.ToJsonString()), cancellationToken: cancellationToken));
        }
        catch (ApiException rejection) when (rejection.Status.Code == 401)
        {
            throw new CommandException("the servers do not accept the join token: it has expired, or was created "
                + "for another cluster. Create a new one with `controlplane token create`");
        }
        catch (ApiException busy) when (busy.Status.Code is 429 or 503)
        {
            throw new ServerUnreachableException(busy.Message, wasSent: false, busy);
        }
        catch (ApiException rejection)
        {
            var hint = rejection.IsNotFound ? "; if the servers are older than this agent, upgrade them first" : "";
            throw new CommandException($"cannot join as node {scope}: {rejection.Message}{hint}");
        }

        var certificate = response?["certificate"]?.ToString() ?? throw new CommandException(
            "the server's response has no certificate; check that the agent and server versions match");
        var authorities =
            string.Join('\n', config.CertificateAuthorities.Select(authority => authority.ExportCertificatePem()));
        var keyPem = key.ExportPkcs8PrivateKeyPem();
        KubeConfigWriter.Write(path,
            KubeConfigWriter.ToYaml("controlplane", scope.UserName, config.Servers, authorities, certificate, keyPem));
        return X509Certificate2.CreateFromPem(certificate, keyPem);
    }

    private static string PathIn(string directory) => Path.Combine(directory, "kubeconfig");
}
