using System.Net.Security;
using ControlPlane.Etcd.Leases;
using ControlPlane.Etcd.Services;
using ControlPlane.Etcd.Stores;
using ControlPlane.Etcd.Watches;
using ControlPlane.Replica;
using Grpc.AspNetCore.Server.Model;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Etcd.Hosting;

/// <summary>Serves the store through the etcd v3 gRPC API, with the HTTP probe endpoints on the same port.</summary>
public sealed class EtcdHost : IAsyncDisposable
{
    // The maximum message size from a client: etcd's request limit plus 512 KiB of overhead.
    private const int ReceivedBytesMax = (3 << 19) + (512 << 10);

    // Go clients multiplex all calls and watches of a process on one connection.
    private const int StreamsPerConnection = 100_000;

    // Large enough that a put of a few kilobytes never waits for a flow-control window update.
    private const int WindowBytes = 1 << 20;

    private readonly WebApplication _app;
    private readonly TaskSupervisor _tasks;
    private bool _isDisposed;

    private EtcdHost(WebApplication app, TaskSupervisor tasks, Uri url)
    {
        _app = app;
        _tasks = tasks;
        Url = url;
    }

    /// <summary>Faults if watches no longer advance, in which case the process must exit.</summary>
    public Task WhenFailed => _tasks.WhenFailed;

    /// <summary>The listening URL, with the actual port.</summary>
    public Uri Url { get; }

    /// <summary>Starts the endpoint and completes when it is listening. The store need not have a leader yet.</summary>
    /// <param name="store">The store. It must outlive the host, which does not dispose it.</param>
    /// <param name="operations">The same member's operations, or null for a standalone store.</param>
    /// <exception cref="IOException">The port is in use.</exception>
    public static async Task<EtcdHost> StartAsync(
        EtcdHostOptions options, IReplicatedStore store, IMemberOperations? operations,
        CancellationToken cancellationToken)
    {
        var urls = new ClientUrls(store, options.HasSecurePeers ? "https" : "http", options.TimeProvider);
        var tasks = new TaskSupervisor(options.Logger, options.TimeProvider);
        var hub = new WatchHub(store, tasks);
        var leader = new LeaderMonitor(store, tasks, options.TimeProvider);
        var app = Build(options, new ServedStore(store, operations), urls, hub, leader);
        try
        {
            await app.StartAsync(cancellationToken);
            var addresses =
                app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses;
            var url = addresses.Select(address => new Uri(address)).First(address => address.Port > 0);
            urls.Own = options.AdvertisedUrls ?? [url.GetLeftPart(UriPartial.Authority)];
            if (options.PublishesUrls) tasks.Run("etcd-client-urls", urls.PublishAsync);
            return new EtcdHost(app, tasks, url);
        }
        catch
        {
            // Clean up after a failed start, such as a port in use.
            await app.DisposeAsync();
            await tasks.DisposeAsync();
            throw;
        }
    }

    /// <summary>Closes streams, briefly drains other calls, and closes the port.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_isDisposed) return;
        _isDisposed = true;
        await _tasks.DisposeAsync();
        await _app.StopAsync();
        await _app.DisposeAsync();
    }

    private static WebApplication Build(
        EtcdHostOptions options, ServedStore store, ClientUrls urls, WatchHub hub, LeaderMonitor leader)
    {
        var port = new SharedPort(options.TimeProvider);
        var builder = WebServers.CreateBuilder(
            NullLoggerFactory.Instance, options.DrainTimeout, kestrel => Listen(kestrel, options, port));
        // Register this after Kestrel's socket transport, which is added only if no other factory exists.
        builder.Services.AddSingleton<IConnectionListenerFactory>(port);
        builder.Services.AddRoutingCore();
        builder.Services.AddGrpc(grpc =>
        {
            grpc.MaxReceiveMessageSize = ReceivedBytesMax;
            grpc.MaxSendMessageSize = null;
            if (options.Audit is { } audit) grpc.Interceptors.Add<AuditInterceptor>(audit);
        });
        builder.Services.AddSingleton<IServiceMethodProvider<KeyService>, KeyMethods>();
        builder.Services.AddSingleton<IServiceMethodProvider<WatchService>, WatchMethods>();
        // The services are singletons, because none holds per-call state.
        builder.Services.AddSingleton(store).AddSingleton(urls).AddSingleton(hub).AddSingleton(leader);
        builder.Services.AddSingleton(_ => new ProgressNotifier(options.TimeProvider, options.ProgressInterval));
        builder.Services.AddSingleton<LeaseRenewals>();
        builder.Services.AddSingleton<KeyService>().AddSingleton<WatchService>().AddSingleton<LeaseService>();
        builder.Services.AddSingleton<ClusterService>().AddSingleton<MaintenanceService>().AddSingleton<AuthService>();

        var app = builder.Build();
        var side = new EtcdHttpEndpoints(store, options.Metrics);
        app.Use((http, next) => side.ServeAsync(http, () => next(http)));
        app.UseRouting();
        app.MapGrpcService<KeyService>();
        app.MapGrpcService<WatchService>();
        app.MapGrpcService<LeaseService>();
        app.MapGrpcService<ClusterService>();
        app.MapGrpcService<MaintenanceService>();
        app.MapGrpcService<AuthService>();
        return app;
    }

    private static void Listen(KestrelServerOptions kestrel, EtcdHostOptions options, SharedPort port)
    {
        kestrel.Limits.MaxRequestBodySize = null;
        // A watch can be idle for hours, and its client can be suspended for minutes. gRPC's own limits bound the
        // message size.
        kestrel.Limits.MinRequestBodyDataRate = null;
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.Http2.MaxStreamsPerConnection = StreamsPerConnection;
        kestrel.Limits.Http2.InitialConnectionWindowSize = WindowBytes;
        kestrel.Limits.Http2.InitialStreamWindowSize = WindowBytes;
        kestrel.Limits.Http2.KeepAlivePingDelay = TimeSpan.FromSeconds(30);
        if (options.Tls is not { } tls)
        {
            kestrel.Listen(options.Listen, listen =>
            {
                listen.Protocols = HttpProtocols.Http1;
                listen.Use(port.Dispatch);
            });
            kestrel.Listen(SharedPort.Http2, listen => listen.Protocols = HttpProtocols.Http2);
            return;
        }

        kestrel.Listen(options.Listen, listen =>
        {
            listen.Protocols = HttpProtocols.Http1AndHttp2;
            listen.UseHttps(new HttpsConnectionAdapterOptions
            {
                ServerCertificate = tls.Certificate.Current,
                OnAuthenticate = (_, handshake) =>
                {
                    handshake.ServerCertificateContext = tls.Certificate.Context;
                    handshake.CertificateChainPolicy = tls.Trust.NewPolicy();
                },
                ClientCertificateMode = ClientCertificateMode.RequireCertificate,
                ClientCertificateValidation = (certificate, _, errors) =>
                    errors == SslPolicyErrors.None && tls.MayConnect(certificate),
            });
            listen.Use(next => async connection =>
            {
                var certificate = connection.Features.Get<ITlsConnectionFeature>()!.ClientCertificate!;
                var isRejected = tls.Trust.RejectionOf(certificate);
                using var watcher = tls.Trust.Watch(isRejected, connection.Abort);
                if (!isRejected()) await next(connection);
            });
            listen.Use(SharedPort.Filter);
        });
    }
}
