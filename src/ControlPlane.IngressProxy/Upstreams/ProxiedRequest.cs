using System.Globalization;
using System.Net;
using System.Threading.RateLimiting;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Traffic;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>The head of a request as the pod gets it, whichever protocols the client and the pod use.</summary>
internal sealed class ProxiedRequest
{
    /// <exception cref="BadHttpRequestException">The request cannot be forwarded faithfully.</exception>
    public ProxiedRequest(HttpContext context, ForwardedHeaders forwarded)
    {
        var request = context.Request;
        var client = context.Features.Get<Http1Client>();
        Target = OriginFormOf(client is null ? ReadHttp2(context) : ReadHttp1(client.Head));
        InputClosed = client?.InputClosed ?? default;
        HasBody = context.Features.Get<IHttpRequestBodyDetectionFeature>()!.CanHaveBody;
        Upgrade = UpgradeOf(context);
        Validate(request);
        CanBeReplayed = !HasBody && (request.Method is "GET" or "HEAD" or "OPTIONS" or "CONNECT");

        // Kestrel's values decide the route and the end of the body, so the pod must get those.
        Headers.RemoveHopByHop();
        Headers.RemoveAll(line => HeaderList.Same(line.Name, "Host") || HeaderList.Same(line.Name, "Content-Length"));
        Headers.Insert(0, ("Host", HostOf(context)));
        if (request.ContentLength is { } length)
        {
            Headers.Add(("Content-Length", length.ToString(CultureInfo.InvariantCulture)));
        }
        else IsChunked = HasBody && Upgrade is null;

        forwarded.AddTo(Headers, context);
    }

    /// <summary>The path and query as sent or rewritten, with one character for each byte.</summary>
    public string Target { get; set; }

    /// <summary>The end-to-end headers.</summary>
    public HeaderList Headers { get; } = [];

    public bool HasBody { get; }

    /// <summary>Whether it has a body whose length is unknown.</summary>
    public bool IsChunked { get; private set; }

    /// <summary>The bytes of the body that the proxy has read and not yet sent, or null.</summary>
    public BodyStart? BodyStart { get; private set; }

    /// <summary>The Service to which the request was routed, or null.</summary>
    public string? ServiceUid { get; set; }

    /// <summary>The app of its route, or null. Also set if a rule has responded instead of the app.</summary>
    public ServedApp? App { get; set; }

    /// <summary>Why the proxy has failed the request, or null.</summary>
    public string? Failure { get; set; }

    /// <summary>The timestamp of its arrival.</summary>
    public long StartedAt { get; init; }

    /// <summary>How long the client had waited for the response when it sent a FIN, or null.</summary>
    public TimeSpan? InputClosedAfter { get; set; }

    /// <summary>Whether the request has ended without a response because its client left.</summary>
    public bool HasClientLeft { get; set; }

    /// <summary>Whether it was counted before its end.</summary>
    public bool IsRecorded { get; set; }

    /// <summary>Whether the request may be sent again after a pod may have received it.</summary>
    public bool CanBeReplayed { get; }

    /// <summary>How often a pod has closed the connection after the request was sent.</summary>
    public int DropCount { get; set; }

    /// <summary>The protocols to which the client wants to switch, or null.</summary>
    public string? Upgrade { get; }

    /// <summary>Canceled when an HTTP/1 client has closed its sending side.</summary>
    public CancellationToken InputClosed { get; }

    /// <summary>Reads the start of a chunked body, and sets its length if that is all of it.</summary>
    /// <exception cref="BadHttpRequestException">The body is malformed or incomplete.</exception>
    public async Task BufferAsync(Stream body, RateLimiter limiter, TimeProvider time)
    {
        BodyStart = new BodyStart();
        await BodyStart.FillAsync(body, limiter, time);

        // Kestrel has sent its own 100.
        Headers.Remove("Expect");
        if (BodyStart.BodyLength is not { } length) return;
        IsChunked = false;
        Headers.Add(("Content-Length", length.ToString(CultureInfo.InvariantCulture)));
    }

    /// <summary>Frees <see cref="BodyStart"/>, once it is sent or the request has ended.</summary>
    public void ReleaseBodyStart()
    {
        BodyStart?.Dispose();
        BodyStart = null;
    }

    private string ReadHttp1(string head)
    {
        var target = "";
        foreach (var range in head.AsSpan().Split('\n'))
        {
            var line = head.AsSpan(range).TrimEnd('\r');
            if (target == "") target = line[line.IndexOf(' ')..line.LastIndexOf(' ')].Trim(' ').ToString();
            else if (!line.IsEmpty) Headers.AddLine(line);
        }

        return target;
    }

    private string ReadHttp2(HttpContext context)
    {
        foreach (var (name, values) in context.Request.Headers)
        {
            foreach (var value in values) Headers.Add((name, value ?? ""));
        }

        return context.Features.Get<IHttpRequestFeature>()!.RawTarget;
    }

    // HTTP/1.0 clients, such as a balancer's health check, may send none. Servers reject an empty one in HTTP/1.1.
    private static string HostOf(HttpContext context) =>
        context.Request.Headers.Host.ToString() is not "" and var host ? host
            : new IPEndPoint(context.Connection.LocalIpAddress!, context.Connection.LocalPort).ToString();

    private static string OriginFormOf(string target)
    {
        if (target.StartsWith('/') || target.IndexOf("://", StringComparison.Ordinal) is not (> 0 and var scheme))
        {
            return target;
        }

        var start = target.IndexOfAny(['/', '?'], scheme + 3);
        if (start < 0) return "/";
        return target[start] == '/' ? target[start..] : $"/{target[start..]}";
    }

    // A tunnel to h2c would carry further requests past the routing table and the forwarded headers.
    private string? UpgradeOf(HttpContext context)
    {
        if (context.Features.Get<IHttpExtendedConnectFeature>() is { IsExtendedConnect: true } connect)
        {
            return HeaderList.Same(connect.Protocol ?? "", "websocket") ? "websocket" : null;
        }

        if (context.Features.Get<IHttpUpgradeFeature>() is not { IsUpgradableRequest: true }) return null;
        var isHttp2 = Headers.Elements("Upgrade").Any(one => one.StartsWith("h2", StringComparison.OrdinalIgnoreCase));
        return isHttp2 ? null : Headers.Get("Upgrade");
    }

    private void Validate(HttpRequest request)
    {
        if (HttpMethods.IsConnect(request.Method) && (Upgrade is null || !HttpProtocol.IsHttp2(request.Protocol)))
        {
            throw new BadHttpRequestException("CONNECT is supported only for WebSockets over HTTP/2", 405);
        }

        if (Target.Length > ProxyLimits.TargetSizeMaxBytes)
        {
            throw new BadHttpRequestException($"the URL exceeds {ProxyLimits.TargetSizeMaxBytes} bytes", 414);
        }

        if (Target is not (['/', ..] or "*")
            || Target.AsSpan().ContainsAnyInRange('\0', ' ') || Target.Contains('\x7f'))
        {
            throw new BadHttpRequestException("the request target must be a path without spaces or control characters");
        }

        if (!Headers.IsValid || !HeaderList.IsToken(request.Method))
        {
            throw new BadHttpRequestException("the method or a header has a character that HTTP does not allow");
        }

        if (Headers.Get("Transfer-Encoding") is not { } encoding) return;
        if (Headers.Get("Content-Length") is not null)
        {
            throw new BadHttpRequestException("send either Content-Length or Transfer-Encoding, not both");
        }

        if (!HeaderList.Same(encoding, "chunked"))
        {
            throw new BadHttpRequestException("the only supported Transfer-Encoding is chunked", 501);
        }
    }
}
