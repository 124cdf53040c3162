using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Client.Http;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Yarp.ReverseProxy.Forwarder;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>Forwards requests to pods over HTTP/2 without TLS, with YARP.</summary>
internal sealed class Http2Forwarder : IDisposable
{
    private static readonly ForwarderRequestConfig Config = new()
    {
        Version = HttpVersion.Version20,
        VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        ActivityTimeout = ProxyLimits.IdleTimeout,
    };

    private readonly ServiceProvider _services =
        new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider();

    // The newest connection to each pod.
    private readonly ConcurrentDictionary<IPEndPoint, Socket> _sockets = new();
    private readonly HttpMessageInvoker _client;
    private readonly EndpointHealth _health;
    private readonly TimeProvider _time;

    public Http2Forwarder(EndpointHealth health, TimeProvider time)
    {
        _health = health;
        _time = time;
        _client = new(HttpHandlers.Create(ClientTls.TrustingSystemRoots(), ProxyPolicy.Direct, Configure));
    }

    private void Configure(SocketsHttpHandler handler)
    {
        handler.ActivityHeadersPropagator = null;
        handler.EnableMultipleHttp2Connections = true;
        handler.MaxResponseHeadersLength = ProxyLimits.HeadersSizeMaxBytes / 1024;
        handler.RequestHeaderEncodingSelector = (_, _) => Encoding.Latin1;
        handler.ResponseHeaderEncodingSelector = (_, _) => Encoding.Latin1;

        // Unlike ConnectTimeout, this reports a timeout as a connection error.
        handler.ConnectCallback = async (connection, cancellationToken) =>
        {
            var target = new IPEndPoint(IPAddress.Parse(connection.DnsEndPoint.Host), connection.DnsEndPoint.Port);
            return new NetworkStream(await ConnectAsync(target, cancellationToken), true);
        };
    }

    /// <returns>The error if the pod gave no response, in which case none has been sent. Otherwise null.</returns>
    public async Task<Exception?> SendAsync(HttpContext context, ProxiedRequest request, IPEndPoint endpoint)
    {
        using var watch = new SilenceWatch(() => _sockets.GetValueOrDefault(endpoint), OnSilent, _time);

        // HTTP/2 cannot pass a half-close on, so it cancels the request.
        var error = await _services.GetRequiredService<IHttpForwarder>().SendAsync(
            context, $"http://{endpoint}", _client, Config, new Transformer(request), request.InputClosed);
        var isGone = request.InputClosed.IsCancellationRequested || context.RequestAborted.IsCancellationRequested;
        request.HasClientLeft = isGone && error != ForwarderError.None && !context.Response.HasStarted;
        if (request.HasClientLeft) return null;
        if (error != ForwarderError.Request || context.Response.HasStarted) return null;
        context.Response.Clear();
        return context.GetForwarderErrorFeature()?.Exception;

        // One lost packet must not abort the other streams of the connection.
        bool OnSilent()
        {
            _health.Avoid(endpoint);
            return false;
        }
    }

    public void Dispose()
    {
        _client.Dispose();
        _services.Dispose();
    }

    private async Task<Socket> ConnectAsync(IPEndPoint target, CancellationToken cancellationToken)
    {
        foreach (var entry in _sockets.Where(one => one.Value.SafeHandle.IsClosed)) _sockets.TryRemove(entry);
        var connecting = UpstreamConnection.ConnectAsync(target, cancellationToken);
        await ((Task)connecting).WaitAsync(UpstreamAttempt.SlowConnect, _time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!connecting.IsCompletedSuccessfully && !cancellationToken.IsCancellationRequested) _health.Avoid(target);
        return _sockets[target] = await connecting;
    }

    /// <summary>Undoes YARP's normalization of the target, and its removal of some end-to-end headers.</summary>
    private sealed class Transformer(ProxiedRequest request) : HttpTransformer
    {
        public override async ValueTask TransformRequestAsync(HttpContext httpContext, HttpRequestMessage proxyRequest,
            string destinationPrefix, CancellationToken cancellationToken)
        {
            await base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
            var headers = proxyRequest.Headers;
            foreach (var (name, _) in headers.NonValidated.ToList())
            {
                // gRPC needs "TE: trailers".
                if (!HeaderList.Same(name, "TE")) headers.Remove(name);
            }

            // Content headers are rejected here, and are already on the content.
            foreach (var (name, value) in request.Headers) headers.TryAddWithoutValidation(name, value);
            proxyRequest.RequestUri = new(
                destinationPrefix + (request.Target == "*" ? "/" : RequestPaths.EscapeNonAscii(request.Target)),
                new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        }

        public override async ValueTask<bool> TransformResponseAsync(
            HttpContext httpContext, HttpResponseMessage? proxyResponse, CancellationToken cancellationToken)
        {
            await base.TransformResponseAsync(httpContext, proxyResponse, cancellationToken);
            if (proxyResponse is null) return true;
            var headers = httpContext.Response.Headers;
            foreach (var (name, values) in proxyResponse.Headers.NonValidated)
            {
                if (!HeaderList.IsHopByHop(name) && !headers.ContainsKey(name)) headers[name] = values.ToArray();
            }

            if (headers.Server.Count == 0) headers.Server = PodResponse.ServerName;
            if (httpContext.Response.StatusCode == 204) headers.ContentLength = null;

            // A stream's headers must not wait for its first message. A gRPC status in the headers must end the stream.
            if (headers.ContentLength is null && request.Upgrade is null && !headers.ContainsKey("grpc-status"))
            {
                await httpContext.Response.Body.FlushAsync(cancellationToken);
            }

            return true;
        }
    }
}
