using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// A plain HTTPS connection to one server with the administrator's certificate or a token. Does not use this project's
/// client library.
/// </summary>
internal sealed class ApiConnection : IDisposable
{
    private readonly HttpClient _http;

    public ApiConnection(
        string url, string pkiDirectory, int connectionCountMax = 64, int connectSecondsMax = 1, string? token = null)
    {
        var authority = X509Certificate2.CreateFromPem(File.ReadAllText(Path.Combine(pkiDirectory, "ca.crt")));
        var identity = X509Certificate2.CreateFromPem(File.ReadAllText(Path.Combine(pkiDirectory, "admin.crt")),
            File.ReadAllText(Path.Combine(pkiDirectory, "admin.key")));
        var handler = new SocketsHttpHandler
        {
            ConnectTimeout = TimeSpan.FromSeconds(connectSecondsMax),
            MaxConnectionsPerServer = connectionCountMax,
            SslOptions = new SslClientAuthenticationOptions
            {
                // Created once instead of per connection.
                ClientCertificateContext =
                    token is null ? SslStreamCertificateContext.Create(identity, null, offline: true) : null,
                CertificateChainPolicy = Trust.Only([authority]),
            },
        };
        _http = new HttpClient(handler) { BaseAddress = new Uri(url), Timeout = Timeout.InfiniteTimeSpan };
        if (token is not null) _http.DefaultRequestHeaders.Authorization = new("Bearer", token);
    }

    public async Task<HttpStatusCode> PostAsync(string path, string json, CancellationToken cancellationToken)
    {
        using var body = new StringContent(json, Encoding.UTF8, "application/json");
        using var response = await _http.PostAsync(path, body, cancellationToken);
        await response.Content.CopyToAsync(Stream.Null, cancellationToken);
        return response.StatusCode;
    }

    /// <summary>Creates an object.</summary>
    /// <exception cref="InvalidOperationException">
    /// The server rejected it. The message contains the response.
    /// </exception>
    public Task CreateAsync(string path, string json, CancellationToken cancellationToken, bool isHttp2 = false) =>
        WriteAsync(HttpMethod.Post, path, json, "application/json", isHttp2, cancellationToken);

    /// <summary>Applies a merge patch.</summary>
    /// <exception cref="InvalidOperationException">
    /// The server rejected it. The message contains the response.
    /// </exception>
    public Task PatchAsync(string path, string json, CancellationToken cancellationToken) =>
        WriteAsync(HttpMethod.Patch, path, json, "application/merge-patch+json", isHttp2: false, cancellationToken);

    /// <summary>
    /// Sends a request and completes when the headers arrive. The caller may read or ignore the body.
    /// </summary>
    public Task<HttpResponseMessage> SendAsync(
        HttpMethod method, string path, HttpContent? body, CancellationToken cancellationToken) =>
        _http.SendAsync(new HttpRequestMessage(method, path) { Content = body },
            HttpCompletionOption.ResponseHeadersRead, cancellationToken);

    /// <summary>Asks for one media type, and completes when the headers arrive.</summary>
    /// <exception cref="InvalidOperationException">The server rejected it, or chose another type.</exception>
    public async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, string accept)
    {
        request.Headers.TryAddWithoutValidation("Accept", accept);
        var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        var type = response.Content.Headers.ContentType?.MediaType;
        if (response.IsSuccessStatusCode && type == accept.Split(';')[0]) return response;
        using (response)
        {
            var body = response.IsSuccessStatusCode
                ? $"the type is {type}"
                : await response.Content.ReadAsStringAsync();
            throw new InvalidOperationException($"{request.Method} {request.RequestUri}: {body}");
        }
    }

    /// <summary>Starts a GET on the one HTTP/2 connection, and completes when the headers arrive.</summary>
    public Task<HttpResponseMessage> OpenHttp2Async(string path, CancellationToken cancellationToken) =>
        _http.SendAsync(new(HttpMethod.Get, path)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        }, HttpCompletionOption.ResponseHeadersRead, cancellationToken);

    public async Task<HttpStatusCode> GetStatusAsync(string path, CancellationToken cancellationToken)
    {
        using var response = await _http.GetAsync(path, cancellationToken);
        return response.StatusCode;
    }

    public async Task<JsonDocument> GetAsync(string path, CancellationToken cancellationToken)
    {
        await using var stream = await _http.GetStreamAsync(path, cancellationToken);
        return await JsonDocument.ParseAsync(stream, default, cancellationToken);
    }

    /// <summary>Returns the number of objects in a collection without listing them.</summary>
    public async Task<long> CountAsync(string path, CancellationToken cancellationToken)
    {
        using var page = await GetAsync(path + "?limit=1", cancellationToken);
        var metadata = page.RootElement.GetProperty("metadata");
        return page.RootElement.GetProperty("items")
            .GetArrayLength() + (metadata.TryGetProperty("remainingItemCount", out var rest) ? rest.GetInt64() : 0);
    }

    /// <summary>Watches from <paramref name="resourceVersion"/> and yields each event as JSON.</summary>
    public async IAsyncEnumerable<JsonElement> WatchAsync(string path, string resourceVersion,
        [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var response = await _http.GetAsync($"{path}?watch=1&resourceVersion={resourceVersion}",
            HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        response.EnsureSuccessStatusCode();
        using var lines =
            new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken),
                Encoding.UTF8, false, 1 << 16);
        while (await lines.ReadLineAsync(cancellationToken) is { } line)
        {
            yield return JsonElement.Parse(line);
        }
    }

    /// <summary>Like <see cref="WatchAsync"/>, but resumes: kube-apiserver closes a watch that falls behind.</summary>
    public async IAsyncEnumerable<JsonElement> FollowAsync(string path, string resourceVersion,
        [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (true)
        {
            await foreach (var change in WatchAsync(path, resourceVersion, cancellationToken))
            {
                yield return change;
                resourceVersion =
                    change.GetProperty("object").GetProperty("metadata").GetProperty("resourceVersion").GetString()!;
            }
        }
    }

    public void Dispose() => _http.Dispose();

    private async Task WriteAsync(HttpMethod method, string path, string json, string contentType, bool isHttp2,
        CancellationToken cancellationToken)
    {
        using var body = new StringContent(json, Encoding.UTF8, contentType);
        using var response = await _http.SendAsync(
            new(method, path) { Content = body, Version = isHttp2 ? HttpVersion.Version20 : HttpVersion.Version11 },
            cancellationToken);
        if (!response.IsSuccessStatusCode)
        {
            throw new InvalidOperationException(
                $"{method} {path}: {await response.Content.ReadAsStringAsync(cancellationToken)}");
        }
    }
}
