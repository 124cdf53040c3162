using System.Collections.Frozen;
using System.IO.Compression;
using System.Net;
using System.Net.Http.Headers;
using ControlPlane.ApiServer.Authentication;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>Forwards one HTTP request over an open connection and streams the response back, upgrades
/// included.</summary>
/// <remarks>
/// YARP's forwarder would replace only the copying. Errors must be a Status, HTML bodies are rewritten, and the
/// aggregator sends its requests itself. It would also load YARP into every server.
/// </remarks>
internal static class HttpForwarder
{
    private static readonly FrozenSet<string> HopByHop = FrozenSet.Create(StringComparer.OrdinalIgnoreCase,
        "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection", "TE", "Trailer",
        "Transfer-Encoding", "Upgrade", "Expect");

    /// <param name="target">The scheme, path and query for the backend. Its host is not dialed.</param>
    /// <param name="prefix">The part of the client's path that the backend does not see.</param>
    /// <exception cref="ApiException">503: the backend did not respond with HTTP.</exception>
    public static async Task ForwardAsync(
        HttpContext http, Stream connection, Uri target, string prefix, CancellationToken cancellationToken)
    {
        using var invoker = new HttpMessageInvoker(HandlerOf(connection));
        using var request = RequestOf(http, target);
        if (UpgradeOf(http) is null) request.Headers.ConnectionClose = true;
        using var response = await SendAsync(invoker, request, cancellationToken);
        if (response.Headers.Location is { } location)
        {
            response.Headers.Remove("Location");
            response.Headers.TryAddWithoutValidation("Location", ThroughProxy(location.OriginalString, true));
        }

        await RespondAsync(http, response, cancellationToken, new(link => ThroughProxy(link, false)));

        // Rewrites a redirect or link within the backend. A backend's redirect can combine the request's host with its
        // own port, but a link to another port leads to another service.
        string ThroughProxy(string url, bool isRedirect)
        {
            if (url.StartsWith($"{prefix}/", StringComparison.Ordinal)) return url;
            if (url is ['/'] or ['/', not '/', ..]) return prefix + url;
            if (!Uri.TryCreate(url, UriKind.Absolute, out var to)) return url;
            var host = http.Request.Host;
            var isWithinBackend = to.Authority == host.Value || (isRedirect && to.Host == host.Host);
            return isWithinBackend ? prefix + to.PathAndQuery + to.Fragment : url;
        }
    }

    /// <summary>Streams a backend's response to the client.</summary>
    /// <param name="links">Rewrites the response if it is a whole HTML page. Null leaves it unchanged.</param>
    public static async Task RespondAsync(
        HttpContext http, HttpResponseMessage response, CancellationToken cancellationToken, HtmlLinks? links = null)
    {
        CopyHeaders(response.Headers, http.Response.Headers);
        CopyHeaders(response.Content.Headers, http.Response.Headers);
        await using var body = await response.Content.ReadAsStreamAsync(cancellationToken);
        if (response.StatusCode == HttpStatusCode.SwitchingProtocols && UpgradeOf(http) is { } upgrade)
        {
            http.Response.Headers.Upgrade = response.Headers.Upgrade.ToString();
            await using var client = await upgrade.UpgradeAsync();
            using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            Task[] directions = [client.CopyToAsync(body, ending.Token), body.CopyToAsync(client, ending.Token)];
            await Task.WhenAny(directions);
            await ending.CancelAsync();
            // Either side can close an upgraded connection abruptly.
            await Task.WhenAll(directions).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return;
        }

        http.Response.StatusCode = (int)response.StatusCode;
        var encoding = string.Join(',', response.Content.Headers.ContentEncoding);
        if (response.Content.Headers.ContentType?.MediaType != "text/html" || encoding is not ("" or "gzip")
            || response.StatusCode == HttpStatusCode.PartialContent)
        {
            links = null;
        }

        if (links is not null)
        {
            http.Response.ContentLength = null;
            http.Response.Headers.ContentEncoding = default;
        }

        await using var plain =
            links is not null && encoding == "gzip" ? new GZipStream(body, CompressionMode.Decompress) : body;
        try
        {
            // Send the headers without waiting for the body of a streaming response.
            await http.Response.Body.FlushAsync(cancellationToken);
            await (links?.CopyAsync(plain, http.Response.Body, cancellationToken)
                ?? body.CopyToAsync(http.Response.Body, cancellationToken));
        }
        catch (Exception broken) when (broken is IOException or InvalidDataException)
        {
            // Aborting the connection is the only way to signal that the body is incomplete.
            http.Abort();
        }
    }

    private static IHttpUpgradeFeature? UpgradeOf(HttpContext http) =>
        http.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true } found ? found : null;

    private static SocketsHttpHandler HandlerOf(Stream connection)
    {
        // As in Kubernetes, the backend's certificate is not verified: pods rarely have one for their address.
        var handler = HttpHandlers.Create(new() { CertificateChainPolicy = Trust.Only([]) }, ProxyPolicy.Direct);
        handler.SslOptions.RemoteCertificateValidationCallback = (_, _, _, _) => true;
        Stream? unused = connection;
        handler.ConnectCallback = (_, _) => ValueTask.FromResult(
            Interlocked.Exchange(ref unused, null) ?? throw new IOException("the connection was closed"));
        return handler;
    }

    /// <summary>Copies the client's request, without its credentials and hop-by-hop headers.</summary>
    public static HttpRequestMessage RequestOf(HttpContext http, Uri target)
    {
        var request = new HttpRequestMessage(new(http.Request.Method), target);
        if (http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody == true)
        {
            if (http.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
            {
                limit.MaxRequestBodySize = null;
            }

            request.Content = new StreamContent(http.Request.Body);
        }

        foreach (var (name, given) in http.Request.Headers)
        {
            // The caller's credentials are for the API server, and must not reach a pod.
            if (HopByHop.Contains(name) || name.Equals("Authorization", StringComparison.OrdinalIgnoreCase)) continue;
            string?[] values = name.Equals("Sec-WebSocket-Protocol", StringComparison.OrdinalIgnoreCase)
                ? [.. http.WebSockets.WebSocketRequestedProtocols.Where(one => !Authenticator.IsTokenProtocol(one))]
                : given.ToArray();
            if (values.Length == 0 || request.Headers.TryAddWithoutValidation(name, values)) continue;
            request.Content?.Headers.TryAddWithoutValidation(name, values);
        }

        if (UpgradeOf(http) is not null)
        {
            request.Headers.TryAddWithoutValidation("Connection", "Upgrade");
            request.Headers.TryAddWithoutValidation("Upgrade", http.Request.Headers.Upgrade.ToString());
        }

        request.Headers.TryAddWithoutValidation("X-Forwarded-For", $"{http.Connection.RemoteIpAddress}");
        request.Headers.TryAddWithoutValidation("X-Forwarded-Host", http.Request.Host.Value);
        request.Headers.TryAddWithoutValidation("X-Forwarded-Proto", http.Request.Scheme);
        request.Headers.TryAddWithoutValidation("X-Forwarded-Uri", http.Request.Path.ToUriComponent());
        return request;
    }

    private static async Task<HttpResponseMessage> SendAsync(
        HttpMessageInvoker invoker, HttpRequestMessage request, CancellationToken cancellationToken)
    {
        try
        {
            return await invoker.SendAsync(request, cancellationToken);
        }
        catch (HttpRequestException broken)
        {
            throw ApiErrors.ServiceUnavailable($"error trying to reach service: {broken.GetBaseException().Message}"
                + $" (does the port speak {request.RequestUri!.Scheme}? The name may start with http: or https:)");
        }
    }

    private static void CopyHeaders(HttpHeaders from, IHeaderDictionary to)
    {
        foreach (var (name, values) in from.NonValidated)
        {
            // Kestrel rejects other characters in a response header.
            var isAscii = values.All(value => !value.AsSpan().ContainsAnyExceptInRange(' ', '~'));
            if (isAscii && !HopByHop.Contains(name)) to[name] = values.ToArray();
        }
    }
}
