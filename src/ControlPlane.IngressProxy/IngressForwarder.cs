using System.Net;
using System.Net.Sockets;
using System.Threading.RateLimiting;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Certificates;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Routing;
using ControlPlane.IngressProxy.Rules;
using ControlPlane.IngressProxy.Traffic;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.IngressProxy;

/// <summary>Routes requests to pods, and retries on another pod where that is safe.</summary>
internal sealed class IngressForwarder : IDisposable
{
    // A pod can close its port before its replacement is in the routing table, so wait up to a second for that.
    private const int PausesMax = 20;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private const string NoResponseMessage = "the pod closed the connection without a response";

    private static readonly string IdleMessage = $"no data moved for {ProxyLimits.IdleTimeout.TotalMinutes} minutes";

    private readonly ConcurrencyLimiter _bodyLimiter = BodyStart.CreateLimiter();
    private readonly UpstreamConnectionPool _pool;
    private readonly EndpointHealth _health;
    private readonly Http2Forwarder _http2;
    private readonly RequestRecorder _recorder;
    private readonly Action<HttpContext, ProxiedRequest> _onInputClosed;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private long _loggedAt;

    public IngressForwarder(TimeProvider time, ILogger logger)
    {
        _time = time;
        _logger = logger;
        Traffic = new(time);
        Apps = new(time);
        _recorder = new(Traffic, Apps, time);
        _onInputClosed = _recorder.OnInputClosed;
        _pool = new(time);
        _health = new(time);
        _http2 = new(_health, time);
        Rules = new(new ForwardAuthenticator(_pool, _health, time));
    }

    /// <summary>The current routing table. Requests in flight are not affected when it is replaced.</summary>
    public IngressRoutes Routes { get; set; } = new(IngressClaims.None, [], []);

    public ForwardedHeaders Forwarded { get; set; } = new([], []);

    public TrafficMeter Traffic { get; }

    public AppRecorder Apps { get; }

    public RuleEvaluator Rules { get; }

    public AcmeResponder? Acme { get; init; }

    public bool IsTcpBalancer(IPAddress peer) => Forwarded.IsTcpBalancer(peer);

    public async Task HandleAsync(HttpContext context)
    {
        var started = _time.GetTimestamp();
        ProxiedRequest? request = null;
        try
        {
            if (Forwarded.LacksProxyHeader(context))
            {
                await RespondAsync(context, 400, MissingProxyHeader.Message);
                return;
            }

            request = new ProxiedRequest(context, Forwarded) { StartedAt = started };

            // HttpRequest.Host would decode Punycode, in which Ingresses name international hosts.
            var authority = new HostString(context.Request.Headers.Host.ToString());
            await (Acme?.Respond(context, request, authority) ?? RouteAsync(context, request, authority));
        }
        catch (BadHttpRequestException bad)
        {
            await FailAsync(context, request, bad.StatusCode, bad.Message);
        }
        catch (OperationCanceledException canceled)
        {
            var isGone = canceled is ConnectionAbortedException || context.RequestAborted.IsCancellationRequested;
            request?.HasClientLeft = isGone && !context.Response.HasStarted;
            if (isGone) context.Abort();
            else await FailAsync(context, request, 504, IdleMessage);
        }
        finally
        {
            request?.ReleaseBodyStart();
        }

        if (request is not null) _recorder.OnEnded(context, request);
    }

    public void Dispose()
    {
        _bodyLimiter.Dispose();
        _pool.Dispose();
        _http2.Dispose();
        Rules.Dispose();
    }

    private Task RouteAsync(HttpContext context, ProxiedRequest request, HostString authority)
    {
        var routes = Routes;
        var match = routes.Match(authority.Host, request.Target);
        return match.Policies is null && match.Route is null or { Routing: null, Messages: null }
            ? ForwardAsync(context, request, routes, match.Route?.Choose(context.Request))
            : ApplyRulesAsync(context, request, routes, match, new(context, request, authority));
    }

    private async Task ApplyRulesAsync(
        HttpContext context, ProxiedRequest request, IngressRoutes routes, RouteMatch match, VisitorUrl url)
    {
        if (await Rules.ApplyAsync(routes, match, context, request, url) is not { } response)
        {
            await ForwardAsync(context, request, routes, match.Route?.Choose(context.Request));
            return;
        }

        request.App = match.Route?.Upstream.Value.App;
        if (response.IsFailure) request.Failure = response.Message;

        // A probe learns where the route leads, but passes no rule.
        if (context.Request.Headers.TryGetValue(RouteProbe.Header, out var expected))
        {
            var pods = match.Route?.Upstream.Value.ReadyPods ?? [];
            var isExpected = !response.IsFailure && RouteProbe.Matches(expected.ToString(), pods);
            context.Response.Headers[RouteProbe.Header] = isExpected ? "true" : "false";
        }

        await response.WriteAsync(context.Response);
    }

    private async Task ForwardAsync(
        HttpContext context, ProxiedRequest request, IngressRoutes matchedIn, ProxyRoute? route)
    {
        List<IPEndPoint>? failed = null;
        for (var pauses = 0; pauses < PausesMax && failed is not { Count: ProxyLimits.AttemptsMax };)
        {
            // A newer table has newer endpoints. The backend stays, because the request has passed only its rules.
            var upstream = route is null || Routes == matchedIn
                ? route?.Upstream.Value : Routes.UpstreamOf(route.Namespace, route.Backend);
            request.ServiceUid = upstream?.ServiceUid;
            request.App = upstream?.App;
            if (upstream?.Next(failed, _health) is { } endpoint)
            {
                if (context.Request.Headers.TryGetValue(RouteProbe.Header, out var expected))
                {
                    // A retry may go to a terminating pod.
                    var isExpected = failed is null && RouteProbe.Matches(expected.ToString(), upstream.ReadyPods);
                    context.Response.Headers[RouteProbe.Header] = isExpected ? "true" : "false";
                }

                var attempt = new UpstreamAttempt(upstream, endpoint, failed, request.CanBeReplayed, _health);
                var error = await SendAsync(context, request, attempt, upstream.IsHttp2);
                if (error is null) return;
                if (IsCausedByClient(request, error))
                {
                    request.HasClientLeft = !context.Response.HasStarted;
                    await RespondAsync(context, 502, NoResponseMessage);
                    return;
                }

                Log(attempt.Endpoint, error);
                if (!IsUnsent(error) && !attempt.IsSilent) request.DropCount++;
                if (context.Response.HasStarted || !CanRetry(request, error))
                {
                    await FailAsync(context, request, 502, error is InvalidDataException
                        ? error.Message : NoResponseMessage);
                    return;
                }

                context.Response.Clear();
                (failed ??= []).Add(attempt.Endpoint);
            }
            else if (failed is null)
            {
                await (upstream is null ? RespondAsync(context, 404, "no Ingress matches this host and path")
                    : FailAsync(context, request, 503, "the Service has no ready pods"));
                return;
            }
            else
            {
                pauses++;
                await Task.Delay(Pause, _time, context.RequestAborted);
            }
        }

        await FailAsync(context, request, 502, "the pods of the Service do not respond");
        request.Failure += request.DropCount > 0 ? ": one closed the connection after it had received the request"
            : ": they refuse connections, or their nodes are unreachable";
    }

    /// <returns>The pod's error, or null if the client has got a response.</returns>
    private Task<Exception?> SendAsync(
        HttpContext context, ProxiedRequest request, UpstreamAttempt attempt, bool isHttp2)
    {
        // The Service may switch to HTTP/2 between attempts. That path would omit the buffered start of the body.
        var usesHttp2 = request.BodyStart is null && (isHttp2 || IsGrpc(context.Request));
        if (usesHttp2) return _http2.SendAsync(context, request, attempt.Endpoint);
        return request is { IsChunked: true, App: not null }
            ? SendStreamedAsync(context, request, attempt) : SendHttp1Async(context, request, attempt);
    }

    private async Task<Exception?> SendStreamedAsync(
        HttpContext context, ProxiedRequest request, UpstreamAttempt attempt)
    {
        if (request.BodyStart is null) await request.BufferAsync(context.Request.Body, _bodyLimiter, _time);
        bool isRejected;
        try
        {
            isRejected = request.IsChunked
                && await WsgiServers.MatchesAsync(attempt, request, _pool, _time, context.RequestAborted);
        }
        catch (HttpRequestException unanswered)
        {
            return unanswered;
        }

        if (!isRejected) return await SendHttp1Async(context, request, attempt);
        await FailAsync(context, request, 411, WsgiServers.LengthRequiredMessage);
        return null;
    }

    private async Task<Exception?> SendHttp1Async(HttpContext context, ProxiedRequest request, UpstreamAttempt attempt)
    {
        // The only replay must not be spent on a connection that the pod has just closed.
        var idle = request.DropCount == 0 ? _pool.Acquire(attempt.Endpoint, request.CanBeReplayed) : null;
        for (var pod = idle; ; pod = null)
        {
            try
            {
                pod ??= await attempt.ConnectAsync(_pool, _time, context.RequestAborted);
            }
            catch (HttpRequestException refused)
            {
                return refused;
            }

            using var exchange = new Http1Exchange(context, request, pod, attempt.OnSilent, _onInputClosed, _time);
            var isReusable = false;
            try
            {
                isReusable = await exchange.RunAsync();
                if (request.App is not null) WsgiServers.Observe(attempt, exchange.Response!);
                return null;
            }
            catch (Exception error) when (error is SocketException or InvalidDataException
                or (IOException and not BadHttpRequestException))
            {
                // The pod may only have closed an idle connection. If there is no other pod, it gets a new one.
                var wasIdle = pod.IdleSince is not null && !exchange.HasResponse && !attempt.IsSilent;
                if (!wasIdle || request.DropCount > 0 || !CanRetry(request, error)) return error;
                if (attempt.FindAlternative() is not null) return error;
                request.DropCount++;
            }
            finally
            {
                if (isReusable) _pool.Release(attempt.Endpoint, pod);
                else pod.Dispose();
            }
        }
    }

    // Without a connection, nothing was sent. Otherwise the pod may have acted, and the body cannot be read again.
    private static bool CanRetry(ProxiedRequest request, Exception error) => IsUnsent(error)
        || (request is { CanBeReplayed: true, DropCount: < ProxyLimits.DropsMax } && error is not InvalidDataException
            && !request.InputClosed.IsCancellationRequested);

    // Many servers close the connection in return when the client's FIN reaches them.
    private static bool IsCausedByClient(ProxiedRequest request, Exception error) =>
        request.InputClosed.IsCancellationRequested && error is not InvalidDataException && !IsUnsent(error);

    private static bool IsUnsent(Exception error) =>
        error is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError };

    private static bool IsGrpc(HttpRequest request) => request.ContentType is { } type
        && (type == "application/grpc" || type.StartsWith("application/grpc+", StringComparison.Ordinal));

    private static Task FailAsync(HttpContext context, ProxiedRequest? request, int status, string message)
    {
        request?.Failure = context.Response.HasStarted ? "the response was cut off before its end" : message;
        return RespondAsync(context, status, message);
    }

    private static Task RespondAsync(HttpContext context, int status, string message)
    {
        if (context.Response.HasStarted)
        {
            // Only a broken connection tells the client that the response is incomplete.
            context.Abort();
            return Task.CompletedTask;
        }

        var response = context.Response;
        response.Clear();
        if (context.Request.Headers.ContainsKey(RouteProbe.Header)) response.Headers[RouteProbe.Header] = "false";
        return new LocalResponse(status, message).WriteAsync(response);
    }

    // About one line per second, however many requests fail.
    private void Log(IPEndPoint endpoint, Exception cause)
    {
        if (_time.GetElapsedTime(_loggedAt) < TimeSpan.FromSeconds(1)) return;
        _loggedAt = _time.GetTimestamp();
        _logger.LogWarning("a request to {Endpoint} failed: {Reason}", endpoint, cause.GetBaseException().Message);
    }
}
