using System.Net.Http.Headers;
using System.Net.Security;
using System.Text;

namespace ControlPlane.ApiServer.Backends;

/// <summary>Opens a TCP connection to one of a Service's pods.</summary>
internal delegate Task<Stream> ServiceDialer(ServiceTarget service, CancellationToken cancellationToken);

/// <summary>
/// The HTTPS client for webhooks and aggregated APIs. It pools connections, uses no proxy and follows no redirects.
/// Thread-safe.
/// </summary>
internal sealed class BackendClient(TimeProvider time)
{
    // Room for the conversion of a page of large objects.
    private const int ResponseSizeMax = 16 * 1024 * 1024;

    private const int ExcerptSizeMax = 256;

    // Of a response with Retry-After, within the call's timeout, as in client-go.
    private const int RetriesMax = 10;

    // A pooled connection can lead to a pod that is no longer an endpoint of its Service.
    private static readonly TimeSpan ConnectionLifetime = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan UnusedPoolLifetime = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<PoolKey, (HttpMessageInvoker Invoker, long UsedAt)> _pools = [];

    /// <summary>Set by the host. Without it, Services are unreachable.</summary>
    public ServiceDialer? Dialer { get; set; }

    /// <summary>The admission webhooks whose last call from this server failed.</summary>
    public WebhookFailures WebhookFailures { get; } = new(time);

    /// <summary>The connected plug-ins, whose webhooks are called without HTTPS.</summary>
    public PluginBackends Plugins { get; } = new(time);

    /// <summary>Posts a JSON document. The backend may receive it more than once.</summary>
    /// <returns>The body of a successful response.</returns>
    /// <exception cref="BackendException">The call failed or timed out.</exception>
    public Task<byte[]> PostAsync(
        BackendAddress backend, ReadOnlyMemory<byte> json, TimeSpan timeout, CancellationToken cancellationToken) =>
        backend.Plugin is { } plugin ? Plugins.CallAsync(plugin, backend.Url, json, timeout, cancellationToken)
        : CallAsync(backend, null, HttpMethod.Post, $"{backend.Url}?timeout={(int)timeout.TotalSeconds}s",
            request => request.Content = ContentOf(json), timeout, cancellationToken);

    /// <summary>Gets a JSON document, or puts one and returns the response.</summary>
    /// <param name="path">Appended to the backend's URL.</param>
    /// <param name="replacement">The JSON to put, or null.</param>
    /// <exception cref="BackendException">The call failed or timed out.</exception>
    public Task<byte[]> SendAsync(
        BackendAddress backend,
        SslStreamCertificateContext? identity,
        string path,
        ReadOnlyMemory<byte>? replacement,
        Action<HttpRequestHeaders> addHeaders,
        TimeSpan timeout,
        CancellationToken cancellationToken) =>
        CallAsync(backend, identity, replacement is null ? HttpMethod.Get : HttpMethod.Put, backend.Url + path,
            request =>
            {
                addHeaders(request.Headers);
                if (replacement is { } json) request.Content = ContentOf(json);
            }, timeout, cancellationToken);

    /// <summary>Returns a backend's connection pool, for immediate use. The caller must not dispose it.</summary>
    /// <param name="identity">The client certificate, or null.</param>
    /// <exception cref="BackendException">The backend's <c>caBundle</c> is invalid.</exception>
    public HttpMessageInvoker PoolOf(BackendAddress backend, SslStreamCertificateContext? identity)
    {
        var key = new PoolKey(backend with { Url = "" }, identity);
        lock (_lock)
        {
            var invoker = _pools.TryGetValue(key, out var pool) ? pool.Invoker : CreatePool(key);
            _pools[key] = (invoker, time.GetTimestamp());
            return invoker;
        }
    }

    /// <summary>Closes pooled connections, each of which holds a session with an agent. Calls still work.</summary>
    public void CloseConnections()
    {
        lock (_lock)
        {
            foreach (var (invoker, _) in _pools.Values) invoker.Dispose();
            _pools.Clear();
        }
    }

    private static ReadOnlyMemoryContent ContentOf(ReadOnlyMemory<byte> json) =>
        new(json) { Headers = { ContentType = new MediaTypeHeaderValue("application/json") } };

    private async Task<byte[]> CallAsync(
        BackendAddress backend,
        SslStreamCertificateContext? identity,
        HttpMethod method,
        string url,
        Action<HttpRequestMessage> prepare,
        TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        var call = $"{method.Method[0]}{method.Method[1..].ToLowerInvariant()} \"{url}\"";
        for (var attempt = 0; ; attempt++)
        {
            try
            {
                using var request = new HttpRequestMessage(method, url);
                request.Headers.Accept.Add(new("application/json"));
                prepare(request);
                using var response = await PoolOf(backend, identity).SendAsync(request, either.Token);
                await response.Content.LoadIntoBufferAsync(ResponseSizeMax, either.Token);
                var body = await response.Content.ReadAsByteArrayAsync(either.Token);
                if (response.IsSuccessStatusCode) return body;
                if (attempt < RetriesMax && (int)response.StatusCode is 429 or >= 500
                    && response.Headers.RetryAfter?.Delta is { } delay)
                {
                    await Task.Delay(delay < timeout ? delay : timeout, time, either.Token);
                    continue;
                }

                var excerpt = Encoding.UTF8.GetString(body.AsSpan(0, Math.Min(body.Length, ExcerptSizeMax))).Trim();
                throw new BackendException($"{call}: the server responded with status {(int)response.StatusCode}"
                    + (excerpt.Length > 0 ? $": {excerpt}" : ""));
            }
            catch (HttpRequestException exception) when (attempt == 0
                && exception.HttpRequestError is HttpRequestError.ResponseEnded or HttpRequestError.Unknown)
            {
                // The backend may have closed the pooled connection just as it was reused.
                continue;
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested && exception
                is HttpRequestException or IOException or OperationCanceledException or UriFormatException
                or ObjectDisposedException)
            {
                var cause = deadline.IsCancellationRequested
                    ? "context deadline exceeded"
                    : exception.GetBaseException().Message;
                throw new BackendException($"{call}: {cause}", exception);
            }
        }
    }

    private HttpMessageInvoker CreatePool(PoolKey key)
    {
        // Pools of deleted backends and replaced CA bundles.
        foreach (var (unused, pool) in _pools)
        {
            if (time.GetElapsedTime(pool.UsedAt) > UnusedPoolLifetime && _pools.Remove(unused)) pool.Invoker.Dispose();
        }

        var tls = BackendTrust.OptionsOf(key.Backend);
        tls.ClientCertificateContext = key.Identity;
        var handler = HttpHandlers.Create(tls, ProxyPolicy.Direct);
        handler.ConnectTimeout = TimeSpan.FromSeconds(30);
        handler.PooledConnectionLifetime = ConnectionLifetime;
        handler.RequestHeaderEncodingSelector = (_, _) => Encoding.UTF8;
        if (key.Backend.Service is { } service)
        {
            handler.ConnectCallback = async (_, cancellationToken) => Dialer is { } dial
                ? await dial(service, cancellationToken)
                : throw new IOException("this server cannot reach Services");
        }

        return new(handler);
    }

    private sealed record PoolKey(BackendAddress Backend, SslStreamCertificateContext? Identity);
}
