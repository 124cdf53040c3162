using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Streams;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Cli.Hosting;

/// <summary>
/// An agent's client certificate, stored in <c>kubeconfig</c> in its data directory. It is obtained once with a join
/// token or an administrator's kubeconfig, reloaded on each start, and renewed while the agent runs: before it
/// expires, and when the CA is rotated.
/// </summary>
internal sealed class NodeCredentials
{
    // Renewal starts two thirds into a one-year lifetime, which leaves four months for retries.
    private static readonly TimeSpan RenewalRetryInterval = TimeSpan.FromHours(1);

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(30);

    private readonly string? _path;
    private readonly NodeScope _scope;
    private readonly TimeProvider _time;
    private readonly RenewableCertificate _certificate;
    private volatile ClusterTrust? _trust;
    private long? _renewalAttemptedAt;

    private NodeCredentials(string? path, NodeScope scope, ClientConfig config, TimeProvider time)
    {
        _path = path;
        _scope = scope;
        _time = time;
        _certificate = new(config.ClientCertificate!());
        Config = config with
        {
            ClientCertificate = () => _certificate.Current,
            ClientCertificateContext = () => _certificate.Context,
            BearerToken = null,
            Trust = () => _trust,
            UserAgent = "controlplane-agent",
        };
    }

    /// <summary>The client configuration. Each new connection uses the current certificate.</summary>
    public ClientConfig Config { get; }

    /// <summary>How soon the agent notices a rotation.</summary>
    public PollInterval PollInterval { get; } = new();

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

    /// <summary>Returns why the stored certificate is unusable and what to do, if it has expired. Else null.</summary>
    public static string? ExpiryOf(string directory, NodeScope scope, TimeProvider time) =>
        File.Exists(PathIn(directory))
        && KubeConfig.Load(PathIn(directory)).Resolve().ClientCertificate?.Invoke() is { } certificate
        && certificate.GetNameInfo(X509NameType.SimpleName, false) == scope.UserName
        && certificate.NotAfter.ToUniversalTime() is var end && end <= time.GetUtcNow().UtcDateTime
            ? $"the certificate of node {scope} expired on {end:yyyy-MM-dd}. Start the agent with --server URL and "
                + $"--token-file FILE, with a token from `controlplane token create --node {scope}`"
            : null;

    /// <summary>Issues credentials for an agent in the server's own process. They are not stored.</summary>
    public static NodeCredentials InProcess(PkiDirectory identity, Uri server, NodeScope scope) =>
        new(null, scope, new ClientConfig()
        {
            Servers = [server],
            ClientCertificate = identity.IssueNode(scope).ToCertificate,
            CertificateAuthorities = [identity.Authority],
        }, TimeProvider.System);

    /// <summary>Requests a certificate from a server and stores it.</summary>
    /// <param name="bootstrap">
    /// The bootstrap configuration, with a join token or an administrator's certificate.
    /// </param>
    /// <exception cref="ServerUnreachableException">
    /// No server is reachable yet, or the cluster has no leader.
    /// </exception>
    /// <exception cref="UserException">The server rejected the request. The message gives the next step.</exception>
    public static async Task<NodeCredentials> JoinAsync(string directory,
        NodeScope scope, ClientConfig bootstrap, TimeProvider time, CancellationToken cancellationToken)
    {
        using var connection = new ApiConnection(bootstrap);
        var path = PathIn(directory);
        using var certificate = await RequestAsync(connection, path, scope, time, cancellationToken);
        Save(path, scope, bootstrap, certificate);
        return new(path, scope, KubeConfig.Load(path).Resolve(), time);
    }

    /// <summary>Keeps the certificate and the trusted CAs current, until canceled.</summary>
    /// <param name="connection">Made from <see cref="Config"/>. It is reconnected when either changes.</param>
    public async Task RenewAsync(ApiConnection connection, ILogger logger, CancellationToken cancellationToken)
    {
        string? reported = null;
        for (var isFirst = true; !cancellationToken.IsCancellationRequested; isFirst = false)
        {
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            timeout.CancelAfter(RequestTimeout);
            try
            {
                // The first round does not poll, so as not to compete with the agent's start.
                var hasChanged = !isFirst && await PollAsync(connection, timeout.Token);
                hasChanged |= await RenewIfDueAsync(connection, logger, timeout.Token);
                // A poll also confirms the change to the servers.
                if (hasChanged) await PollAsync(connection, timeout.Token);
                reported = null;
            }
            catch (Exception failure) when (failure is UserException or ApiException or IOException
                or UnauthorizedAccessException or OperationCanceledException or HttpRequestException)
            {
                if (await ProblemOfAsync(failure, timeout.Token) is { } problem && problem != reported)
                {
                    logger.LogWarning("the certificate of {Nodes} {Problem}", _scope, reported = problem);
                }
            }

            await Task.Delay(PollInterval.Current, _time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <returns>Whether the cluster's keys have changed.</returns>
    private async Task<bool> PollAsync(ApiConnection connection, CancellationToken cancellationToken)
    {
        var request = AdministrationBodies.ToDocument(new KeysRequest(TokenKey: _trust?.TokenKeyId));
        JsonNode? response;
        try
        {
            response = JsonNode.Parse(await connection.FetchAsync(
                HttpMethod.Post, IKeyAdministration.Root + IKeyAdministration.AgentAction,
                Encoding.UTF8.GetBytes(request.ToJsonString()),
                cancellationToken: cancellationToken));
        }
        catch (ApiException rejection) when (rejection.Status.Code != 401)
        {
            // The server is busy, or too old to rotate keys.
            return false;
        }

        var keys = AdministrationBodies.ReadResponse<AgentKeys>(response);
        var trust = new ClusterTrust([], keys.TokenKey);
        trust.Authorities.ImportFromPem(keys.Authorities);
        var hasOtherAuthorities = !trust.Authorities.SequenceEqual(Config.CurrentAuthorities);
        if (!hasOtherAuthorities && trust.TokenKeyId == _trust?.TokenKeyId) return false;
        if (hasOtherAuthorities) Save(_path, _scope, Config with { Trust = () => trust }, _certificate.Current);
        _trust = trust;
        if (hasOtherAuthorities) connection.Reconnect();
        return true;
    }

    private async Task<bool> RenewIfDueAsync(
        ApiConnection connection, ILogger logger, CancellationToken cancellationToken)
    {
        var present = _certificate.Current;
        var isRotated = _trust is { Authorities: [var active, ..] } && active.Subject != present.Issuer;
        // The interval also applies after a success, because every certificate looks old to a clock that is ahead.
        var isAged = _time.GetUtcNow() >= present.NotAfter - ((present.NotAfter - present.NotBefore) / 3)
            && !(_renewalAttemptedAt is { } last && _time.GetElapsedTime(last) < RenewalRetryInterval);
        if (!isRotated && !isAged) return false;
        var renewed = await RequestRenewalAsync(connection, cancellationToken);
        Save(_path, _scope, Config, renewed);
        _certificate.Replace(renewed);
        connection.Reconnect();
        logger.LogInformation("the certificate of {Nodes} was renewed until {End:yyyy-MM-dd}",
            _scope, renewed.NotAfter.ToUniversalTime());
        return true;
    }

    private async Task<X509Certificate2> RequestRenewalAsync(
        ApiConnection connection, CancellationToken cancellationToken)
    {
        _renewalAttemptedAt = _time.GetTimestamp();
        try
        {
            return await RequestAsync(connection, null, _scope, _time, cancellationToken);
        }
        catch (Exception outage) when (outage is ServerUnreachableException or OperationCanceledException)
        {
            // No server has responded, so the next poll tries again.
            _renewalAttemptedAt = null;
            throw;
        }
    }

    /// <summary>Returns null for an outage, which the rest of the agent reports.</summary>
    private async Task<string?> ProblemOfAsync(Exception failure, CancellationToken cancellationToken)
    {
        var remedy = _path is null ? "Restart this process to get a new one" : $"Delete {_path} and restart the agent "
            + $"with a token from `controlplane token create --node {_scope}`; its pods keep running";
        var present = _certificate.Current;
        if (present.NotAfter <= _time.GetUtcNow() && failure is ApiException or UserException)
        {
            return $"expired on {present.NotAfter.ToUniversalTime():yyyy-MM-dd}. {remedy}";
        }

        if (failure is ApiException) return $"was revoked. {remedy}";
        if (failure is OperationCanceledException
            || failure.InnerException is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError })
        {
            return null;
        }

        if (failure is not ServerUnreachableException)
        {
            return $"expires on {present.NotAfter:yyyy-MM-dd} and could not be renewed yet: {failure.Message}";
        }

        try
        {
            // A failed handshake gives no reason, so ask without the certificate.
            using var anonymous = new ApiConnection(Config with { ClientCertificate = null });
            var trusted = new X509Certificate2Collection();
            trusted.ImportFromPem(Encoding.UTF8.GetString(
                await anonymous.FetchAsync(HttpMethod.Get, "/cacerts", cancellationToken: cancellationToken)));
            if (trusted.All(one => one.Subject != present.Issuer)) return $"is from a retired CA. {remedy}";
            return LeafPolicy.IsValidAt(present, _time.GetUtcNow()) ? null : $"is not valid today. {remedy}";
        }
        catch (Exception outage) when (outage is IOException or ApiException or OperationCanceledException)
        {
            return null;
        }
    }

    private static void Save(string? path, NodeScope scope, ClientConfig config, X509Certificate2 certificate)
    {
        if (path is null) return;
        using var key = (AsymmetricAlgorithm?)certificate.GetECDsaPrivateKey() ?? certificate.GetRSAPrivateKey()!;
        AtomicFile.WriteSecret(path, KubeConfigWriter.ToYaml("controlplane", scope.UserName, config.Servers,
            config.CurrentAuthorities.ExportCertificatePems(), certificate.ExportCertificatePem(),
            key.ExportPkcs8PrivateKeyPem()));
    }

    /// <param name="path">Where a joining agent will store the certificate. Null for a renewal.</param>
    private static async Task<X509Certificate2> RequestAsync(ApiConnection connection,
        string? path, NodeScope scope, TimeProvider time, CancellationToken cancellationToken)
    {
        // The private key never leaves this host. The server sees only the CSR.
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=agent", key, HashAlgorithmName.SHA256).CreateSigningRequestPem();
        var body = new JsonObject { ["node"] = scope.Pattern, ["certificateRequest"] = request };
        JsonNode? response;
        try
        {
            response = JsonNode.Parse(await connection.FetchAsync(HttpMethod.Post, INodeAuthority.JoinPath,
                Encoding.UTF8.GetBytes(body.ToJsonString()), cancellationToken: cancellationToken));
        }
        catch (ApiException rejection) when (rejection.Status.Code == 401)
        {
            // An agent that has joined before needs a token for its existing node.
            var option = path is not null && File.Exists(path) ? $" --node {scope}" : "";
            throw new UserException("the servers do not accept the join token: it has expired, or was created "
                + $"for another cluster. Create a new one with `controlplane token create{option}`");
        }
        catch (ApiException busy) when (busy.Status.Code is 429 or 503)
        {
            throw new ServerUnreachableException(busy.Message, wasSent: false, busy);
        }
        catch (ApiException rejection)
        {
            throw new UserException($"cannot join as node {scope}: {rejection.Message}");
        }

        var certificate = response?["certificate"]?.ToString() ?? throw new UserException(
            "the server's response has no certificate; check that the agent and server versions match");
        var issued = X509Certificate2.CreateFromPem(certificate, key.ExportPkcs8PrivateKeyPem());

        // Storing a certificate from a server with a wrong clock would lock this agent out once that is corrected.
        return LeafPolicy.IsValidAt(issued, time.GetUtcNow()) ? issued : throw new UserException(
            $"the server issued a certificate that starts at {issued.NotBefore.ToUniversalTime():u}, but this host's "
            + $"time is {time.GetUtcNow():u}; correct the clock of the server or of this host");
    }

    private static string PathIn(string directory) => Path.Combine(directory, "kubeconfig");
}
