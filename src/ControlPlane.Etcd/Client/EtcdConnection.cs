using System.Net.Security;
using ControlPlane.Etcd.Protocol;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using LeaseService = ControlPlane.Etcd.Protocol.Lease;
using WatchService = ControlPlane.Etcd.Protocol.Watch;

namespace ControlPlane.Etcd.Client;

/// <summary>The gRPC clients for one etcd member. Connects on first use, and reconnects after a failure.</summary>
internal sealed class EtcdConnection : IDisposable
{
    // Detects a black-holed connection within 15 s, even without a request. etcd closes connections that ping more
    // often than every 5 s.
    private static readonly TimeSpan PingDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    private readonly GrpcChannel _channel;

    public EtcdConnection(Uri endpoint, EtcdCredentials? credentials, EtcdLogin? login = null)
    {
        Endpoint = endpoint;
        var handler = HttpHandlers.Create(SslOptionsOf(credentials ?? new([], null)), ProxyPolicy.FromEnvironment);

        // Only without a callback does gRPC connect by itself, and report a timeout as a failure to connect.
        handler.ConnectCallback = null;
        handler.ConnectTimeout = ConnectTimeout;
        handler.KeepAlivePingDelay = PingDelay;
        handler.KeepAlivePingTimeout = PingTimeout;
        handler.KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests;
        handler.EnableMultipleHttp2Connections = true;
        _channel = GrpcChannel.ForAddress(endpoint, new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            // Like etcdctl, allow a password with http URLs.
            UnsafeUseInsecureChannelCallCredentials = true,
            // A page of records or a batch of events can be large. etcd limits what it sends.
            MaxReceiveMessageSize = null,
            MaxSendMessageSize = null,
            // The default backoff grows to two minutes, during which calls fail without an attempt.
            InitialReconnectBackoff = TimeSpan.FromMilliseconds(50),
            MaxReconnectBackoff = TimeSpan.FromSeconds(1),
        });
        var calls = _channel.CreateCallInvoker();
        if (login is not null) calls = calls.Intercept(new LoginInterceptor(new(_channel), login));
        Keys = new KV.KVClient(calls);
        Watches = new WatchService.WatchClient(calls);
        Leases = new LeaseService.LeaseClient(calls);
        Maintenance = new Maintenance.MaintenanceClient(calls);
    }

    public Uri Endpoint { get; }

    public KV.KVClient Keys { get; }

    public WatchService.WatchClient Watches { get; }

    public LeaseService.LeaseClient Leases { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    /// <summary>
    /// Returns the metadata that makes etcd close a stream when its member loses the leader, instead of leaving it
    /// silent.
    /// </summary>
    public static Metadata RequireLeader() => new() { { "hasleader", "true" } };

    public void Dispose() => _channel.Dispose();

    private static SslClientAuthenticationOptions SslOptionsOf(EtcdCredentials credentials) => new()
    {
        ClientCertificates = credentials.Certificate is { } certificate ? [certificate] : null,
        CertificateChainPolicy =
            credentials.Authorities.Count > 0 ? Trust.Only(credentials.Authorities) : Trust.SystemRoots(),
    };
}
