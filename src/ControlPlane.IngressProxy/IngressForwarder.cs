using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Client.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Yarp.ReverseProxy.Forwarder;

namespace ControlPlane.IngressProxy;

/// <summary>Forwards requests to pods with YARP, and retries on another pod where that is safe.</summary>
internal sealed class IngressForwarder : IDisposable
{
    // Also bounds the number of pods that one request can crash.
    private const int AttemptsMax = 4;

    // A pod can close its port before its replacement is in the routing table, so wait up to a second for that.
    private const int PausesMax = 20;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    // Allows one retransmission of the SYN.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    private static readonly ForwarderRequestConfig Http1 = new()
    {
        Version = HttpVersion.Version11,
        VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        ActivityTimeout = TimeSpan.FromMinutes(10),
    };

    private static readonly ForwarderRequestConfig Http2 = Http1 with { Version = HttpVersion.Version20 };

    private readonly ServiceProvider _services =
        new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider();

    private readonly HttpMessageInvoker _client = new(new SocketsHttpHandler
    {
        UseProxy = false,
        UseCookies = false,
        AllowAutoRedirect = false,
        ActivityHeadersPropagator = null,
        EnableMultipleHttp2Connections = true,
        ConnectCallback = ConnectAsync,
        RequestHeaderEncodingSelector = (_, _) => Encoding.UTF8,
        SslOptions = ClientTls.TrustingSystemRoots(),
    });

    private readonly ForwardedHeaders _headers = new();
    private readonly IHttpForwarder _yarp;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private long _loggedAt;

    public IngressForwarder(TimeProvider time, ILogger logger) =>
        (_yarp, _time, _logger) = (_services.GetRequiredService<IHttpForwarder>(), time, logger);

    /// <summary>The current routing table. Requests in flight are not affected when it is replaced.</summary>
    public IngressRoutes Routes { get; set; } = new([], [], []);

    public async Task HandleAsync(HttpContext context)
    {
        // HttpRequest.Host would decode Punycode, in which Ingresses name international hosts.
        var (host, path) = (new HostString(context.Request.Headers.Host.ToString()).Host, context.Request.Path.Value);
        List<string>? failed = null;
        for (var pauses = 0; pauses < PausesMax && failed is not { Count: AttemptsMax };)
        {
            var upstream = Routes.Match(host, path ?? "");
            if (upstream?.Next(failed) is { } endpoint)
            {
                var config = upstream.IsHttp2 || IsGrpc(context.Request) ? Http2 : Http1;
                var error = await _yarp.SendAsync(context, endpoint, _client, config, _headers);
                if (error != ForwarderError.Request) return;
                var cause = context.GetForwarderErrorFeature()?.Exception;
                Log(endpoint, cause);
                if (context.Response.HasStarted || !CanRetry(context, cause)) return;
                context.Response.Clear();
                (failed ??= []).Add(endpoint);
            }
            else if (failed is null)
            {
                await (upstream is null ? RespondAsync(context, 404, "no Ingress matches this host and path")
                    : RespondAsync(context, 503, "the Service has no ready pods"));
                return;
            }
            else
            {
                pauses++;
                await Task.Delay(Pause, _time, context.RequestAborted);
            }
        }

        await RespondAsync(context, 502, "the pods of the Service do not respond");
    }

    public void Dispose()
    {
        _client.Dispose();
        _services.Dispose();
    }

    // Without a connection, nothing was sent. Otherwise the pod may have acted, and the body cannot be read again.
    private static bool CanRetry(HttpContext context, Exception? cause) =>
        cause is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError }
        || context.Request.Method is "GET" or "HEAD" or "OPTIONS"
            && context.Features.Get<IHttpRequestBodyDetectionFeature>() is { CanHaveBody: false };

    private static bool IsGrpc(HttpRequest request) => request.ContentType is { } type
        && (type == "application/grpc" || type.StartsWith("application/grpc+", StringComparison.Ordinal));

    private static Task RespondAsync(HttpContext context, int status, string message)
    {
        (context.Response.StatusCode, context.Response.ContentType) = (status, "text/plain");
        return context.Response.WriteAsync($"{status}: {message}\n");
    }

    // Unlike SocketsHttpHandler.ConnectTimeout, this reports a timeout as a connection error.
    private static async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var target = new IPEndPoint(IPAddress.Parse(context.DnsEndPoint.Host), context.DnsEndPoint.Port);
        var socket = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(target).WaitAsync(ConnectTimeout, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    // About one line per second, however many requests fail.
    private void Log(string endpoint, Exception? cause)
    {
        if (_time.GetElapsedTime(_loggedAt) < TimeSpan.FromSeconds(1)) return;
        _loggedAt = _time.GetTimestamp();
        _logger.LogWarning("a request to {Endpoint} failed: {Reason}", endpoint, cause?.GetBaseException().Message);
    }
}
