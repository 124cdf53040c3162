using System.Net;
using System.Net.Security;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Images;
using ControlPlane.ApiServer.Live;
using ControlPlane.ApiServer.Oidc;
using ControlPlane.ApiServer.Pki;
using ControlPlane.ApiServer.Sessions;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>Configures an API server.</summary>
public sealed record ApiServerOptions
{
    /// <summary>The memory by which streams are bounded. For tests.</summary>
    internal long HeapBytes { get; init; } = Storage.ServerMemory.HeapBytes;

    /// <summary>The addresses to listen on. Port 0 selects a free port.</summary>
    public required IReadOnlyList<IPEndPoint> Listen { get; init; }

    /// <summary>
    /// The serving certificate and its private key. If null, the server uses plain HTTP with token authentication only,
    /// for tests.
    /// </summary>
    public RenewableCertificate? ServerCertificate { get; init; }

    /// <summary>
    /// Judges client certificates: CN is the user and each O is a group. Null disables client certificates.
    /// </summary>
    public CertificateTrust? ClientTrust { get; init; }

    /// <summary>Served at <c>/cacerts</c>, so that an agent with a join token can pin the CA.</summary>
    public Func<string>? AuthorityPem { get; init; }

    /// <summary>Authenticates this server to aggregated APIs. If null, it presents no client certificate.</summary>
    public FrontProxyIdentity? FrontProxy { get; init; }

    /// <summary>Static bearer tokens and the users they authenticate.</summary>
    public IReadOnlyDictionary<string, Caller> Tokens { get; init; } = new Dictionary<string, Caller>();

    /// <summary>
    /// The secrets from which the token signing keys are derived, 32 bytes each and the same on all servers. The first
    /// signs, and all verify. If null, tokens are valid only on this server and until it stops.
    /// </summary>
    public Func<IReadOnlyList<byte[]>>? TokenKeys { get; init; }

    /// <summary>If null, keys cannot be rotated and certificates cannot be revoked.</summary>
    public IKeyAdministration? Keys { get; init; }

    /// <summary>If null, ID tokens are not accepted.</summary>
    public OidcOptions? Oidc { get; init; }

    /// <summary>
    /// Issues node certificates and join tokens. If null, agents must get their credentials elsewhere.
    /// </summary>
    public INodeAuthority? Nodes { get; init; }

    /// <summary>Issues server tokens. If null, new servers must get the cluster's keys elsewhere.</summary>
    public IServerAuthority? Servers { get; init; }

    /// <summary>
    /// Creates a dashboard login link for a caller, at the host name that the caller used. Returns null if this server
    /// has no dashboard.
    /// </summary>
    public Func<string, Caller, Uri?> DashboardLink { get; init; } = (_, _) => null;

    /// <inheritdoc cref="LiveContext.Problems"/>
    internal Func<Caller, ProblemReader> Problems { get; init; } = _ => throw ApiErrors.NotServed();

    internal BackupHistoryReader BackupHistories { get; init; } = (_, _, _) => throw ApiErrors.NotServed();

    internal KeptVolumeEraser EraseKeptVolume { get; init; } = (_, _, _) => throw ApiErrors.NotServed();

    /// <summary>The CORS origins that may use the live streams, such as <c>https://board.example.com</c>.</summary>
    public IReadOnlyCollection<string> AllowedOrigins { get; init; } = [];

    /// <summary>If null, YAML requests fail with 415 or 406.</summary>
    public IYamlCodec? Yaml { get; init; }

    /// <summary>
    /// The <c>host:port</c> that agents and clients use to reach this server. Defaults to the first bound address.
    /// </summary>
    public string? AdvertisedAddress { get; init; }

    /// <summary>The default pod tolerations and the node lease grace period.</summary>
    public NodeLossTimes NodeLoss { get; init; } = new();

    /// <summary>The store's election timeout. A server is stale after three of them and a second.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The address ranges of a new cluster, or those to add to an existing one.</summary>
    public RangeSettings Ranges { get; init; } = new();

    /// <summary>The keys that a new cluster's settings have besides the features and the version level.</summary>
    public IReadOnlyDictionary<string, string> InitialSettings { get; init; } = new Dictionary<string, string>();

    /// <summary>
    /// The time that <see cref="ApiServerHost.StopAsync"/> waits for in-flight requests. Watches close immediately.
    /// </summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The timeout for requests other than watches, logs and other streams. A shorter one cuts off large lists on slow
    /// links; a longer one lets stalled clients hold their seats.
    /// </summary>
    public TimeSpan RequestDurationMax { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The maximum number of concurrent reads. Agents have a separate limit of the same size. Excess requests queue,
    /// and get 429 after a few seconds.
    /// </summary>
    public int ReadCountMax { get; init; } = 400;

    /// <summary>The maximum number of concurrent writes.</summary>
    public int WriteCountMax { get; init; } = 200;

    /// <summary>
    /// Handles agent heartbeats; called on any thread. If it returns null, the agent renews its Lease instead.
    /// </summary>
    public Func<NodeBeat, BeatAnswer?>? OnHeartbeat { get; init; }

    /// <summary>Returns the current TLS settings for other servers. If null, agents connect to every server.</summary>
    public Func<SslClientAuthenticationOptions>? PeerTls { get; init; }

    /// <summary>Null disables the image registry.</summary>
    public ImageRegistryOptions? Images { get; init; }

    public ResourceRegistry Registry { get; init; } = KindTable.Served;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The store's retention of old revisions, which also ends paginated lists. Null if unknown.</summary>
    public TimeSpan? History { get; init; }

    public IdSource Ids { get; init; } = new();

    /// <summary>Null disables the audit log.</summary>
    public AuditLog? Audit { get; init; }

    /// <summary>Returns why the settings of an App's spec are invalid, or null.</summary>
    public Func<JsonObject, string?>? CheckApp { get; init; }

    /// <summary>Null disables logging.</summary>
    public ILoggerFactory? Logging { get; init; }
}
