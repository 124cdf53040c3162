using System.Net.Security;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Live;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Transport;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>Configures the API's web server: listeners, TLS, connection limits and services.</summary>
internal static class KestrelSetup
{
    // client-go multiplexes all of a process's requests, including watches, over one connection.
    private const int StreamsPerConnection = 1000;

    // What Kubernetes allows for a request's URL and headers together: 1 MiB, and 4 KiB of slack.
    private const int HeadersSizeMaxBytes = (1024 + 4) * 1024;

    // HTTP/2 counts the URL as a header, and Kestrel responds with 431 up to twice the limit. A lower limit on the URL
    // would reset the stream instead, which client-go retries for a long time.
    private const int UrlSizeMaxBytes = 2 * HeadersSizeMaxBytes;

    // Headers repeat, such as Impersonate-Group for each group. Kestrel's work for that is quadratic.
    private const int HeaderCountMax = 10_000;

    public static WebApplication Build(
        ApiServerOptions options, Task<ApiPipeline> pipeline, ILoggerFactory logging, CancellationToken stopping)
    {
        var buffers = new ConnectionBuffers();
        var builder =
            WebServers.CreateBuilder(logging, options.DrainTimeout, kestrel => Listen(kestrel, options, buffers));
        // Socket completions already run on the thread pool. With Kestrel's additional I/O queues, each watch flush
        // waits behind all queued requests, and watches lag by seconds under heavy write load.
        builder.WebHost.UseSockets(sockets => sockets.UnsafePreferInlineScheduling = true);
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>>(buffers);
        builder.Services.AddRoutingCore();
        builder.Services.AddSingleton(new LiveContext(pipeline, stopping) { Problems = options.Problems });
        builder.Services.AddSignalR()
            .AddJsonProtocol(json => json.PayloadSerializerOptions.TypeInfoResolver = HubJson.Default);
        builder.Services.AddSingleton<IHubProtocol, MessagePackProtocol>();
        builder.Services.AddSingleton<HubLifetimeManager<LiveHub>, LiveHubConnections>();
        return builder.Build();
    }

    private static void Listen(KestrelServerOptions kestrel, ApiServerOptions options, ConnectionBuffers buffers)
    {
        kestrel.Limits.MaxRequestBodySize = RequestBody.DrainedSizeMax;
        kestrel.Limits.MaxRequestHeadersTotalSize = HeadersSizeMaxBytes;
        kestrel.Limits.MaxRequestHeaderCount = HeaderCountMax;
        kestrel.Limits.MaxRequestBufferSize = UrlSizeMaxBytes;
        kestrel.Limits.MaxRequestLineSize = kestrel.Limits.Http2.MaxRequestHeaderFieldSize = UrlSizeMaxBytes;
        kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromMinutes(3);
        // A watch client can be suspended for minutes and then resume. Its cost to the server is bounded.
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.Http2.MaxStreamsPerConnection = StreamsPerConnection;
        // Kestrel reopens a window once half of it is consumed. An agent's stream that waits for a slow log reader must
        // therefore fill less than half, or it would block the agent's requests.
        kestrel.Limits.Http2.InitialConnectionWindowSize = 3 * kestrel.Limits.Http2.InitialStreamWindowSize;
        kestrel.Limits.Http2.KeepAlivePingDelay = TimeSpan.FromSeconds(30);
        var handshakes = new HandshakeQueue(Math.Max(1, Environment.ProcessorCount / 4), TimeProvider.System);
        foreach (var endpoint in options.Listen)
        {
            kestrel.Listen(endpoint, listen =>
            {
                listen.Protocols = options.ServerCertificate is null
                    ? HttpProtocols.Http1
                    : HttpProtocols.Http1AndHttp2;
                if (options.ServerCertificate is not { } certificate) return;
                listen.Use(handshakes.InvokeAsync);
                listen.UseHttps(new HttpsConnectionAdapterOptions
                {
                    ServerCertificate = certificate.Current,
                    OnAuthenticate = (_, tls) =>
                    {
                        tls.ServerCertificateContext = certificate.Context;
                        tls.CertificateChainPolicy = options.ClientTrust?.NewPolicy() ?? Trust.Only([]);
                    },
                    ClientCertificateMode = options.ClientTrust is null
                        ? ClientCertificateMode.NoCertificate
                        : ClientCertificateMode.AllowCertificate,
                    ClientCertificateValidation = ClientCertificates.MayConnect,
                });
                listen.Use(next => connection =>
                    connection.Features.Get<ISslStreamFeature>()!.SslStream is var tls
                        && tls.NegotiatedApplicationProtocol == SslApplicationProtocol.Http2
                        ? WriteCoalescing.InvokeAsync(connection, next, tls, buffers) : next(connection));
            });
        }
    }
}
