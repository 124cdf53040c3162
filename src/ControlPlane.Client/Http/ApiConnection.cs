using System.IO.Compression;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Client.Http;

/// <summary>
/// Sends HTTP requests to a cluster of one or more servers. It uses one server until that is unreachable or returns
/// 503, and then fails over. A request is retried only if that is safe: it was not sent, it is a read, or the server
/// rejected it with <c>Retry-After</c>. Thread-safe.
/// </summary>
public sealed class ApiConnection : IDisposable
{
    // A leader change takes a second or two. Five rounds with Retry-After delays outlast it without a long wait for
    // users.
    private const int RoundsMax = 5;

    private static readonly TimeSpan RetryAfterMax = TimeSpan.FromSeconds(10);

    // The timeouts cover TCP and TLS. The first is short, for fast failover. The second applies to one more round after
    // a timeout, because on a loaded host the client's own TLS setup can exceed the first.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SlowConnectTimeout = TimeSpan.FromSeconds(20);

    private readonly ClientConfig _config;
    private readonly bool _hasOwnHandlers;
    private readonly TimeProvider _time;
    private readonly FailoverGate _failover = new();
    private readonly Lock _switching = new();
    private volatile HttpMessageInvoker _http;
    private volatile HttpMessageInvoker _slowHttp;
    private HttpMessageInvoker[] _replaced = [];
    private volatile Uri[] _servers;
    private volatile Uri _current;

    // Set while the open connection belongs to _slowHttp, so that the next request does not dial again.
    private volatile bool _usesSlowHttp;

    /// <summary>Creates a connection.</summary>
    /// <param name="config">The servers and credentials.</param>
    /// <param name="handler">A handler for tests, or null to use the network.</param>
    /// <param name="time">Defaults to the system clock.</param>
    public ApiConnection(ClientConfig config, HttpMessageHandler? handler = null, TimeProvider? time = null)
        : this(config, handler, time, hasAffinity: false)
    {
    }

    private ApiConnection(ClientConfig config, HttpMessageHandler? handler, TimeProvider? time, bool hasAffinity)
    {
        _config = config;
        _servers = [.. config.Servers];
        _current = _servers[0];
        Affinity = hasAffinity ? new(this) : null;
        _time = time ?? TimeProvider.System;
        _hasOwnHandlers = handler is null;
        _http = new(handler ?? NewHandler(config, ConnectTimeout));
        _slowHttp = new(handler ?? NewHandler(config, SlowConnectTimeout), disposeHandler: handler is null);
        if (config.Exec is { } exec) exec.CertificateChanged += Reconnect;
    }

    /// <summary>Called with a progress message when a request waits or fails over.</summary>
    public Action<string>? OnWaiting { get; init; }

    /// <summary>Called with the text of each <c>Warning</c> header.</summary>
    public Action<string>? OnWarning { get; init; }

    /// <summary>If set, requests ask for the <see cref="ServerListHeaders"/>, and it receives the list.</summary>
    internal Action<string>? OnServersListed { get; set; }

    /// <summary>Null unless this is a command's connection.</summary>
    internal ResponseGuard? Guard { get; init; }

    public ClientConfig Config => _config;

    /// <summary>
    /// Incomplete from the time that a request reached no server until a later one gets a response. Waiting for it
    /// sends no request.
    /// </summary>
    public Task WhenReachable => _failover.WhenReachable;

    /// <summary>The clock for all delays and timeouts.</summary>
    internal TimeProvider Time => _time;

    /// <summary>Null unless this is an agent's connection.</summary>
    internal ServerAffinity? Affinity { get; }

    /// <summary>The configured and the discovered servers.</summary>
    internal IReadOnlyList<Uri> Servers => _servers;

    /// <summary>The server in use.</summary>
    public Uri CurrentServer => _current;

    /// <summary>
    /// Sets the servers to use in addition to the configured ones, such as those in the <c>default/kubernetes</c>
    /// Endpoints. Replaces any previously discovered servers.
    /// </summary>
    public void LearnServers(IEnumerable<Uri> servers)
    {
        var all = _config.Servers.Concat(servers).DistinctBy(server => server.Authority);
        var known = _servers = [.. Affinity?.Shuffle(all) ?? all];
        if (_current is var current && !known.Contains(current)) Switch(current, known[0]);
    }

    /// <summary>
    /// Sends later requests over new connections, with the current client certificate and CAs. Open requests continue.
    /// Calls must not overlap.
    /// </summary>
    public void Reconnect()
    {
        if (!_hasOwnHandlers) return;
        // A request may be about to use the present handlers, so they are disposed one call later.
        foreach (var unused in _replaced) unused.Dispose();
        _replaced = [_http, _slowHttp];
        _http = new(NewHandler(_config, ConnectTimeout));
        _slowHttp = new(NewHandler(_config, SlowConnectTimeout));
    }

    /// <summary>Sends a request and returns once the headers of a successful response arrive.</summary>
    /// <param name="pathAndQuery">The escaped path and query, relative to the server's root.</param>
    /// <param name="body">The request body, or null.</param>
    /// <returns>A 2xx response, which the caller must dispose.</returns>
    /// <exception cref="ApiException">The server rejected the request.</exception>
    /// <exception cref="ServerUnreachableException">No server responded, or the connection was lost.</exception>
    public async Task<HttpResponseMessage> SendAsync(
        HttpMethod method,
        string pathAndQuery,
        ReadOnlyMemory<byte>? body = null,
        string contentType = "application/json",
        string accept = "application/json",
        CancellationToken cancellationToken = default)
    {
        var isRead = method == HttpMethod.Get;
        var hasRenewed = false;
        for (var attempt = 1; ; attempt++)
        {
            var credential = _config.Exec?.Get();
            var (response, server, failures) = await SendToAnyServerAsync(
                method, to => NewRequest(method, to, pathAndQuery, body, contentType, accept), cancellationToken);
            attempt += failures;
            var servers = _servers;
            ReportWarnings(response);
            if (OnServersListed is { } report
                && response.Headers.TryGetValues(ServerListHeaders.Response, out var list))
            {
                report(list.First());
            }

            if (response.StatusCode != HttpStatusCode.ServiceUnavailable) Affinity?.OnAvailable();
            if (response.IsSuccessStatusCode) return response;
            using (response)
            {
                var rejection = StatusBody.Parse(
                    response.StatusCode, response.ReasonPhrase,
                    await response.Content.ReadAsByteArrayAsync(cancellationToken));
                // A 401 means that the server has not applied the request.
                if (response.StatusCode == HttpStatusCode.Unauthorized && credential is not null && !hasRenewed)
                {
                    hasRenewed = true;
                    if (_config.Exec!.TryReplace(credential)) continue;
                }

                var isBusy = response.StatusCode is HttpStatusCode.ServiceUnavailable or HttpStatusCode.TooManyRequests;
                var retryAfter = RetryAfter(response, rejection);
                // A write is safe to retry only with Retry-After, which means that the server did not apply it.
                if (!isBusy || (!isRead && retryAfter is null) || attempt >= RoundsMax * servers.Length)
                {
                    throw new ApiException(rejection);
                }

                var hasFailedOver = response.StatusCode == HttpStatusCode.ServiceUnavailable
                    && Affinity?.OnUnavailable() != false && FailOver(server);
                var isRoundOver = !hasFailedOver || attempt % servers.Length == 0;
                if (!isRoundOver) continue;
                var pause = retryAfter ?? TimeSpan.FromSeconds(1);
                OnWaiting?.Invoke($"{server.Authority}: {rejection.Message}; trying again in"
                    + $" {Math.Ceiling(pause.TotalSeconds)} s");
                await Task.Delay(pause, _time, cancellationToken);
            }
        }
    }

    /// <summary>Sends a request and reads the whole response body.</summary>
    /// <inheritdoc cref="SendAsync"/>
    public async Task<byte[]> FetchAsync(
        HttpMethod method,
        string pathAndQuery,
        ReadOnlyMemory<byte>? body = null,
        string contentType = "application/json",
        string accept = "application/json",
        CancellationToken cancellationToken = default)
    {
        using var response = await SendAsync(method, pathAndQuery, body, contentType, accept, cancellationToken);
        try
        {
            if (!IsGzip(response)) return await response.Content.ReadAsByteArrayAsync(cancellationToken);
            using var content = new StreamContent(await OpenBodyAsync(response, cancellationToken));
            return await content.ReadAsByteArrayAsync(cancellationToken);
        }
        catch (Exception error) when (error is HttpRequestException or IOException)
        {
            throw Unreachable(CurrentServer, method, wasSent: true, error);
        }
    }

    /// <summary>Sends a GET request and passes on the decompressed response body without buffering it.</summary>
    internal async Task ReadAsync(
        string pathAndQuery, Func<Stream, CancellationToken, Task> read, CancellationToken cancellationToken)
    {
        using var response = await SendAsync(HttpMethod.Get, pathAndQuery, cancellationToken: cancellationToken);
        try
        {
            await using var body = await OpenBodyAsync(response, cancellationToken);
            await read(body, cancellationToken);
        }
        catch (Exception error) when (error is HttpRequestException or IOException)
        {
            throw Unreachable(CurrentServer, HttpMethod.Get, wasSent: true, error);
        }
    }

    /// <summary>
    /// Streams raw watch events: each event's type and its object, in the format that <paramref name="accept"/>
    /// selects.
    /// </summary>
    /// <exception cref="ApiException">The server rejected the request or sent an <c>ERROR</c> event.</exception>
    public async IAsyncEnumerable<(string Type, JsonObject Object)> WatchAsync(
        string pathAndQuery, string accept, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var response = await SendAsync(
            HttpMethod.Get, pathAndQuery, accept: accept, cancellationToken: cancellationToken);
        await using var body = await response.Content.ReadAsStreamAsync(cancellationToken);
        await foreach (var line in WatchReader.LinesAsync(buffer => body.ReadAsync(buffer, cancellationToken)))
        {
            var step = JsonNode.Parse(line.Span) as JsonObject;
            if (step?["object"] is not JsonObject shown) continue;
            var type = step["type"]?.ToString() ?? "";
            if (type == "ERROR") throw new ApiException(StatusBody.From(shown));
            yield return (type, shown);
        }
    }

    public void Dispose()
    {
        if (_config.Exec is { } exec) exec.CertificateChanged -= Reconnect;
        foreach (var unused in _replaced) unused.Dispose();
        _slowHttp.Dispose();
        _http.Dispose();
    }

    /// <summary>Creates a connection that has an <see cref="Affinity"/>.</summary>
    internal static ApiConnection ForAgent(ClientConfig config) => new(config, null, null, hasAffinity: true);

    /// <summary>Starts a watch. After an interruption, an agent's watches first wait for their connection.</summary>
    /// <returns>The response, and what to call if reading it fails.</returns>
    internal async Task<(HttpResponseMessage Response, Action OnLost)> OpenWatchAsync(
        string pathAndQuery, CancellationToken cancellationToken)
    {
        var epoch = Affinity is null ? 0 : await Affinity.WhenConnectedAsync(cancellationToken);
        try
        {
            return (await SendAsync(HttpMethod.Get, pathAndQuery, cancellationToken: cancellationToken), OnLost);
        }
        catch (ServerUnreachableException)
        {
            OnLost();
            throw;
        }

        void OnLost() => Affinity?.OnInterrupted(epoch);
    }

    /// <summary>Switches to a server if it is ready. The check opens the connection that is used afterward.</summary>
    /// <param name="isWanted">Asked after the check.</param>
    internal async Task<bool> TryMoveAsync(Uri server, Func<bool> isWanted, CancellationToken cancellationToken)
    {
        var from = _current;
        var isSlow = Affinity is { ExpectsQueue: true };
        using var request = NewRequest(HttpMethod.Get, server, "/readyz", null, "", "*/*");
        try
        {
            using var response = await SendOnceAsync(isSlow ? _slowHttp : _http, request, cancellationToken);
            if (!response.IsSuccessStatusCode || !isWanted()) return false;
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
        {
            return false;
        }

        _usesSlowHttp = isSlow;
        Switch(from, server);
        return true;
    }

    /// <summary>Opens a response's body, and decompresses it if necessary.</summary>
    internal static async Task<Stream> OpenBodyAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var body = await response.Content.ReadAsStreamAsync(cancellationToken);
        return IsGzip(response) ? new GZipStream(body, CompressionMode.Decompress) : body;
    }

    private void ReportWarnings(HttpResponseMessage response)
    {
        // The warning of a 401 only repeats its message.
        if (response.StatusCode == HttpStatusCode.Unauthorized) return;
        foreach (var warning in response.Headers.Warning) OnWarning?.Invoke(Unquote(warning.Text));
    }

    private static bool IsGzip(HttpResponseMessage response) =>
        response.Content.Headers.ContentEncoding.Contains("gzip");

    /// <summary>
    /// Tries each server once, and once more with the longer timeout if any timed out. If that fails too, later
    /// requests skip the short timeout until a server responds. Callers handle further retries.
    /// </summary>
    private async Task<(HttpResponseMessage Response, Uri Server, int Failures)> SendToAnyServerAsync(
        HttpMethod method, Func<Uri, HttpRequestMessage> newRequest, CancellationToken cancellationToken)
    {
        var isSearching = false;
        var hasTimedOut = false;
        HttpRequestException? outage = null;
        try
        {
            for (var failures = 0; ;)
            {
                if (!isSearching && _failover.Search is { } search
                    && await search.WaitAsync(cancellationToken) is { } failure)
                {
                    throw Unreachable(CurrentServer, method, wasSent: false, failure);
                }

                var isTimingOut = _failover.IsTimingOut;
                if (isTimingOut && !isSearching && !(isSearching = _failover.TryBegin())) continue;
                var server = _current;
                var servers = _servers;
                var isSlow = _usesSlowHttp || isTimingOut || failures >= servers.Length;
                using var request = newRequest(server);
                try
                {
                    var sending = SendOnceAsync(isSlow ? _slowHttp : _http, request, cancellationToken);
                    if (isSearching && await OutlastsConnectingAsync(sending, isSlow))
                    {
                        isSearching = false;
                        _usesSlowHttp = isSlow;
                        _failover.OnReached();
                        _failover.End(null);
                    }

                    var response = await sending;
                    if (isSearching) _usesSlowHttp = isSlow;
                    _failover.OnReached();
                    return (response, server, failures);
                }
                catch (OperationCanceledException) when (_failover.IsTimingOut)
                {
                    // Otherwise callers whose deadlines are shorter than a dial would never leave a dead server.
                    FailOver(server);
                    throw;
                }
                catch (HttpRequestException error)
                {
                    _usesSlowHttp = Affinity is { ExpectsQueue: true };
                    var wasSent = !IsConnectionFailure(error);
                    if (wasSent && method != HttpMethod.Get) throw Unreachable(server, method, wasSent, error);
                    hasTimedOut |= error.InnerException is OperationCanceledException;
                    if (++failures >= servers.Length * (hasTimedOut && !isTimingOut ? 2 : 1))
                    {
                        if (!wasSent) outage = error;
                        throw Unreachable(server, method, wasSent, error);
                    }

                    isSearching = isSearching || _failover.TryBegin();
                    if (!isSearching) continue;
                    var next = FailOver(server) ? CurrentServer.Authority : "again with a longer timeout";
                    OnWaiting?.Invoke($"{server.Authority} is not responding, trying {next}");
                }
            }
        }
        finally
        {
            if (outage is not null) _failover.OnUnreachable(hasTimedOut);
            if (isSearching) _failover.End(outage);
        }
    }

    // Such a request has reached its server, and may be a long poll.
    private async Task<bool> OutlastsConnectingAsync(Task sending, bool isSlow)
    {
        await sending.WaitAsync((isSlow ? SlowConnectTimeout : ConnectTimeout) * 1.2, _time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !sending.IsCompleted;
    }

    private HttpRequestMessage NewRequest(
        HttpMethod method,
        Uri server,
        string pathAndQuery,
        ReadOnlyMemory<byte>? body,
        string contentType,
        string accept)
    {
        // Preserve any path prefix in the server's URL.
        var address = new Uri(server.AbsoluteUri.TrimEnd('/') + pathAndQuery);
        var request = new HttpRequestMessage(method, address)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionOrLower,
        };
        request.Headers.TryAddWithoutValidation("Accept", accept);
        request.Headers.TryAddWithoutValidation("User-Agent", _config.UserAgent);
        if (OnServersListed is not null) request.Headers.TryAddWithoutValidation(ServerListHeaders.Request, "1");
        if (Affinity is not null) request.Headers.Host = HttpHandlers.ResumableHostOf(server);
        if (method == HttpMethod.Connect)
        {
            request.Headers.Protocol = "websocket";
            request.VersionPolicy = HttpVersionPolicy.RequestVersionExact;
            request.Headers.TryAddWithoutValidation("Sec-WebSocket-Version", "13");
        }

        if (_config.BearerToken?.Invoke() is { Length: > 0 } token)
        {
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        }

        if (body is { } bytes)
        {
            request.Content = new ReadOnlyMemoryContent(bytes);
            request.Content.Headers.TryAddWithoutValidation("Content-Type", contentType);
        }

        return request;
    }

    /// <summary>Switches to the next server, unless another request already has.</summary>
    /// <returns>False if there is only one server.</returns>
    private bool FailOver(Uri from)
    {
        var servers = _servers;
        Switch(from, servers[(Array.IndexOf(servers, from) + 1) % servers.Length]);
        return servers.Length > 1;
    }

    private void Switch(Uri from, Uri to)
    {
        lock (_switching)
        {
            if (_current != from || from == to) return;
            _current = to;
        }

        Affinity?.OnMoved(from, to);
    }

    private ServerUnreachableException Unreachable(Uri server, HttpMethod method, bool wasSent, Exception error)
    {
        var origin = _config.Source.Length == 0 ? "" : $" (from {_config.Source})";

        // With TLS 1.3, a server rejects a client certificate by closing the connection after the handshake. The
        // expiry comes first, because the error is only that of the last server, which may be down.
        if (_config.ClientCertificate?.Invoke().NotAfter.ToUniversalTime() is { } end
            && end <= _time.GetUtcNow().UtcDateTime)
        {
            return new($"the client certificate{origin} expired on {end:yyyy-MM-dd}; get a new one. A server keeps "
                + "a current administrator's kubeconfig in its data directory", wasSent, error);
        }

        if (error is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError })
        {
            return new($"cannot make a secure connection to {server.GetLeftPart(UriPartial.Authority)}{origin}:"
                + $" {InnermostMessage(error)}; is this the right kubeconfig for the cluster?", false, error);
        }

        if (wasSent)
        {
            var unknown = method == HttpMethod.Get
                ? ""
                : "; the change may or may not have been applied, check before you retry";
            if (Guard is not null && error.InnerException is TimeoutException silence)
            {
                return new($"{silence.Message}{unknown}", true, error);
            }

            return new($"the connection to {server.GetLeftPart(UriPartial.Authority)} was lost:"
                + $" {InnermostMessage(error)}{unknown}", true, error);
        }

        var servers = string.Join(", ", _servers.Select(one => one.GetLeftPart(UriPartial.Authority)));
        var cause = error.InnerException is OperationCanceledException
            ? "connecting timed out; is the server down, a firewall in the way, or this host overloaded?"
            : $"{InnermostMessage(error)}; is the server running?";
        return new($"cannot reach {servers}{origin}: {cause}", false, error);
    }

    private static string InnermostMessage(Exception error)
    {
        while (error.InnerException is not null) error = error.InnerException;
        return error.Message.TrimEnd('.');
    }

    // The handler reports a connect timeout as a cancellation. Treat it as a connection error.
    private async Task<HttpResponseMessage> SendOnceAsync(
        HttpMessageInvoker http, HttpRequestMessage request, CancellationToken cancellationToken)
    {
        try
        {
            if (Guard is not null) return await Guard.SendAsync(http, request, _time, cancellationToken);
            return await http.SendAsync(request, cancellationToken);
        }
        catch (OperationCanceledException timedOut) when (!cancellationToken.IsCancellationRequested)
        {
            throw new HttpRequestException(HttpRequestError.ConnectionError, "the connection timed out", timedOut);
        }
    }

    private static bool IsConnectionFailure(HttpRequestException error) =>
        error.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
            or HttpRequestError.SecureConnectionError
        || error.InnerException is SocketException { SocketErrorCode: SocketError.ConnectionRefused };

    private static TimeSpan? RetryAfter(HttpResponseMessage response, ApiStatus rejection)
    {
        var asked = response.Headers.RetryAfter?.Delta
            ?? (rejection.Details?.RetryAfterSeconds is { } seconds ? Saturating.Seconds(seconds) : null);
        return asked > RetryAfterMax ? RetryAfterMax : asked;
    }

    private static string Unquote(string text) =>
        (text is ['"', .., '"'] ? text[1..^1] : text).Replace("\\\"", "\"", StringComparison.Ordinal)
            .Replace(@"\\", @"\", StringComparison.Ordinal);

    private SocketsHttpHandler NewHandler(ClientConfig config, TimeSpan connectTimeout)
    {
        var handler = HttpHandlers.Create(ClientTls.Of(config), HttpHandlers.ProxyFor(config.Servers));
        // Long-lived watches can exhaust the stream limit of one HTTP/2 connection.
        handler.EnableMultipleHttp2Connections = true;
        // A busy server processes window updates late, so the default 64 KiB window would stall watches.
        handler.InitialHttp2StreamWindowSize = 2 << 20;
        handler.ConnectTimeout = connectTimeout;
        // Keep-alive pings detect a dead peer without waiting for the next write.
        handler.KeepAlivePingDelay = TimeSpan.FromSeconds(15);
        handler.KeepAlivePingTimeout = TimeSpan.FromSeconds(10);
        handler.KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests;
        if (Affinity is null) return handler;
        handler.PlaintextStreamFilter = Affinity.TrackAsync;
        handler.PooledConnectionIdleTimeout = ServerAffinity.IdleTimeout;
        return handler;
    }
}
