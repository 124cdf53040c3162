using System.Net;
using System.Net.Sockets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Routing;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Rules;

/// <summary>Asks an authentication service about a request, as nginx's <c>auth_request</c> does. Thread-safe.</summary>
internal sealed class ForwardAuthenticator(UpstreamConnectionPool pool, EndpointHealth health, TimeProvider time)
{
    // What a service may take for a description of the request, and what announces a body.
    private static readonly string[] Replaced =
    [
        "Host", "Content-Length", "Expect", "X-Original-URL", "X-Original-URI", "X-Original-Method",
        "X-Auth-Request-Redirect", "X-Forwarded-Host", "X-Forwarded-Uri", "X-Forwarded-Method",
    ];

    /// <param name="identity">Gets the headers for the pod.</param>
    /// <returns>Null if the service admits the request.</returns>
    public async Task<LocalResponse?> CheckAsync(ForwardAuthRule rule, Upstream service, HttpContext context,
        HeaderList headers, VisitorUrl url, HeaderList identity)
    {
        using var timeout = new CancellationTokenSource(ProxyLimits.AuthTimeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, context.RequestAborted);
        PodResponse? reply;
        try
        {
            var head = EncodeHead(rule, context.Request.Method, headers, url);
            reply = await SendAsync(service, head, rule.Method, stop.Token);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            reply = null;
        }

        if (reply is null) return LocalResponse.Failure(500, "the authentication service does not respond");
        RelayCookies(reply, rule, context.Response);
        switch (reply.Status)
        {
            case >= 200 and < 300:
                identity.AddRange(reply.Headers.Where(line =>
                    line.Value != "" && rule.IdentityHeaders.Contains(line.Name, StringComparer.OrdinalIgnoreCase)));
                return null;
            case 401:
                return new(401, "authentication is required") { Challenge = reply.Headers.Get("WWW-Authenticate") };
            case 403:
                return new(403, "access is denied");
            default:
                return LocalResponse.Failure(500, $"the authentication service responded with {reply.Status}");
        }
    }

    private static ReadOnlyMemory<byte> EncodeHead(
        ForwardAuthRule rule, string method, HeaderList received, VisitorUrl url)
    {
        HeaderList headers = [.. received];
        headers.RemoveSpellings(Replaced);
        headers.RemoveSpellings(rule.IdentityHeaders.Where(name => !IsCredential(name)));
        var head = new HeadWriter();
        head.Append($"{rule.Method} {url.Expand(rule.Target)} HTTP/1.1\r\n");
        head.AppendHeader("Host", rule.Host ?? url.Host);
        head.AppendHeader("X-Original-URL", url.WithHost(url.Host));
        head.AppendHeader("X-Original-Method", method);
        head.AppendHeader("X-Auth-Request-Redirect", url.Target);
        head.AppendHeader("X-Forwarded-Host", url.Host);
        if (rule.Method == "POST") head.AppendHeader("Content-Length", "0");
        foreach (var (name, value) in headers) head.AppendHeader(name, value);
        head.Append("\r\n"u8);
        return head.Bytes;

        static bool IsCredential(string name) =>
            HeaderList.Same(name, "Authorization") || HeaderList.Same(name, "Cookie");
    }

    // A service renews its session in this way.
    private static void RelayCookies(PodResponse reply, ForwardAuthRule rule, HttpResponse response)
    {
        var cookies = reply.Headers.FindAll(line => HeaderList.Same(line.Name, "Set-Cookie"));
        if (cookies.Count == 0) return;
        response.OnStarting(() =>
        {
            if (response.StatusCode >= 400 && !rule.AlwaysSetsCookie) return Task.CompletedTask;
            foreach (var (name, value) in cookies) response.Headers.Append(name, value);
            return Task.CompletedTask;
        });
    }

    /// <returns>Null if no pod responds.</returns>
    private async Task<PodResponse?> SendAsync(
        Upstream service, ReadOnlyMemory<byte> head, string method, CancellationToken stop)
    {
        List<IPEndPoint> failed = [];
        for (var drops = 0; drops < ProxyLimits.DropsMax && failed.Count < ProxyLimits.AttemptsMax;)
        {
            // The only pod gets another attempt, because it may just have closed an idle connection.
            if ((service.Next(failed, health) ?? service.Next(null)) is not { } endpoint) return null;
            var attempt = new UpstreamAttempt(service, endpoint, failed, canBeReplayed: true, health);
            var pod = drops == 0 ? pool.Acquire(endpoint, canBeReplayed: true) : null;
            var isReusable = false;
            try
            {
                pod ??= await attempt.ConnectAsync(pool, time, stop);
                var reply = await ExchangeAsync(pod, attempt, head, method, stop);
                isReusable = reply is { KeepsAlive: true, Length: { } length } && pod.Dequeue(length).Length == length;
                return reply;
            }
            catch (Exception error)
                when (error is HttpRequestException or SocketException or IOException or InvalidDataException)
            {
                if (pod is not null && !attempt.IsSilent) drops++;
                failed.Add(attempt.Endpoint);
            }
            finally
            {
                if (isReusable) pool.Release(attempt.Endpoint, pod!);
                else pod?.Dispose();
            }
        }

        return null;
    }

    private async Task<PodResponse> ExchangeAsync(UpstreamConnection pod, UpstreamAttempt attempt,
        ReadOnlyMemory<byte> head, string method, CancellationToken stop)
    {
        await pod.TrySendAsync(head, stop);
        var watch = new SilenceWatch(() => pod.Socket, attempt.OnSilent, time);
        using (watch) await pod.WaitAsync(stop);
        if (watch.HasAborted) throw new IOException("the pod's host does not acknowledge the request");
        while (true)
        {
            var reply = await PodResponse.ReadAsync(pod, method, stop);
            if (reply.Status >= 200) return reply;
        }
    }
}
