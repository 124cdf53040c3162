using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Controllers.Acme;

/// <summary>
/// Sends the signed requests of RFC 8555. Every failure is an <see cref="AcmeException"/>. Not thread-safe.
/// </summary>
internal sealed class AcmeClient(HttpMessageHandler handler, ECDsa accountKey, TimeProvider time) : IDisposable
{
    // A CA may reject any nonce, and then sends a new one.
    private const int NonceAttemptsMax = 10;

    private readonly HttpClient _http = new(handler)
    {
        Timeout = TimeSpan.FromSeconds(30),
        MaxResponseContentBufferSize = 1 << 20,
    };

    private JsonObject _directory = [];
    private string? _nonce, _accountUrl;

    /// <summary>Reads the directory, and creates the key's account or finds it.</summary>
    public async Task RegisterAsync(AcmeSettings settings, CancellationToken cancellationToken)
    {
        _directory = (await SendAsync(HttpMethod.Get, settings.Directory, null, cancellationToken)).Json;
        if (!_directory.Has("newAccount"))
        {
            throw new AcmeException(
                $"{settings.Directory} is not an ACME directory; correct {AcmeSettings.DirectoryAnnotation}");
        }

        List<string> contacts = settings.Email is { } email ? [$"mailto:{email}"] : [];
        var wanted = new JsonObject { ["termsOfServiceAgreed"] = true };
        wanted.SetTexts("contact", contacts);
        var account = await PostAsync(_directory.Text("newAccount"), wanted, cancellationToken);
        _accountUrl = account.Location;
        if (contacts.Count == 0 || account.Json.Texts("contact").SequenceEqual(contacts)) return;
        wanted.Remove("termsOfServiceAgreed");
        await PostAsync(_accountUrl, wanted, cancellationToken);
    }

    /// <returns>The order's URL.</returns>
    public async Task<string> CreateOrderAsync(string host, CancellationToken cancellationToken)
    {
        var identifiers = new JsonArray(new JsonObject { ["type"] = "dns", ["value"] = host });
        return (await PostAsync(
            _directory.Text("newOrder"), new() { ["identifiers"] = identifiers }, cancellationToken)).Location;
    }

    public string KeyAuthorizationOf(string token) =>
        $"{token}.{Base64Url.EncodeToString(SHA256.HashData(JsonBytes.Of(PublicKey())))}";

    /// <param name="payload">Null reads the resource.</param>
    public async Task<AcmeResponse> PostAsync(string url, JsonObject? payload, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            if (_nonce is null) await SendAsync(HttpMethod.Head, _directory.Text("newNonce"), null, cancellationToken);
            try
            {
                return await SendAsync(HttpMethod.Post, url, Sign(url, payload), cancellationToken);
            }
            catch (AcmeException rejected) when (rejected.IsBadNonce && attempt < NonceAttemptsMax)
            {
                // Retry with the response's nonce.
            }
        }
    }

    public void Dispose() => _http.Dispose();

    // The members are in the order that the thumbprint of RFC 7638 requires.
    private JsonObject PublicKey()
    {
        var point = accountKey.ExportParameters(includePrivateParameters: false).Q;
        var x = Base64Url.EncodeToString(point.X);
        var y = Base64Url.EncodeToString(point.Y);
        return new() { ["crv"] = "P-256", ["kty"] = "EC", ["x"] = x, ["y"] = y };
    }

    private byte[] Sign(string url, JsonObject? payload)
    {
        var fields = new JsonObject { ["alg"] = "ES256", ["nonce"] = _nonce, ["url"] = url };
        if (_accountUrl is null) fields["jwk"] = PublicKey();
        else fields["kid"] = _accountUrl;
        var header = Base64Url.EncodeToString(JsonBytes.Of(fields));
        var body = payload is null ? "" : Base64Url.EncodeToString(JsonBytes.Of(payload));
        var signature = Base64Url.EncodeToString(
            accountKey.SignData(Encoding.ASCII.GetBytes($"{header}.{body}"), HashAlgorithmName.SHA256));
        return JsonBytes.Of(new JsonObject { ["protected"] = header, ["payload"] = body, ["signature"] = signature });
    }

    private async Task<AcmeResponse> SendAsync(
        HttpMethod method, string url, byte[]? body, CancellationToken cancellationToken)
    {
        if (!AcmeSettings.IsHttpsUrl(url)) throw new AcmeException($"the CA returned \"{url}\" for an https:// URL");
        using var request = new HttpRequestMessage(method, url);
        request.Headers.UserAgent.Add(new("controlplane", Product.Version));
        request.Content = body is null ? null
            : new ByteArrayContent(body) { Headers = { ContentType = new("application/jose+json") } };
        try
        {
            using var response = await _http.SendAsync(request, cancellationToken);
            var headers = response.Headers;
            _nonce = headers.TryGetValues("Replay-Nonce", out var nonces) ? nonces.First() : null;
            var result = new AcmeResponse(
                Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancellationToken)),
                headers.Location is { } location ? new Uri(new Uri(url), location).AbsoluteUri : "",
                time.GetUtcNow() + headers.RetryAfter?.Delta ?? headers.RetryAfter?.Date);
            if (response.IsSuccessStatusCode) return result;
            var detail = AcmeException.DetailOf(result.Json) ?? $"{response.ReasonPhrase} for {url}";
            throw new AcmeException($"the CA responded {(int)response.StatusCode}: {detail}")
            {
                IsBadNonce = result.Json.Text("type") == "urn:ietf:params:acme:error:badNonce",
                IsTransient = (int)response.StatusCode is 429 or >= 500,
                IsOutage = response.StatusCode == HttpStatusCode.ServiceUnavailable
                    || _accountUrl is null && result.RetryAt is not null,
                RetryAt = result.RetryAt,
            };
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var isTls = failure is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError };
            var cause = failure is OperationCanceledException ? "timed out" : failure.GetBaseException().Message;
            var remedy = isTls ? $"; a private CA needs {AcmeSettings.AuthoritiesAnnotation} on the IngressClass" : "";
            throw new AcmeException($"cannot reach {url}: {cause}{remedy}") { IsTransient = true };
        }
    }
}

/// <param name="Location">Empty without that header.</param>
/// <param name="RetryAt">From <c>Retry-After</c>.</param>
internal sealed record AcmeResponse(string Body, string Location, DateTimeOffset? RetryAt)
{
    /// <summary>Empty if the body is not a JSON object.</summary>
    public JsonObject Json { get; } = Parse(Body);

    public string Status => Json.Text("status");

    private static JsonObject Parse(string body)
    {
        try
        {
            return JsonNode.Parse(body, null, new() { AllowDuplicateProperties = false }) as JsonObject ?? [];
        }
        catch (JsonException)
        {
            return [];
        }
    }
}

/// <summary>A failed attempt to get a certificate. The message is shown on the Ingress.</summary>
internal sealed class AcmeException(string message) : Exception(message)
{
    public bool IsBadNonce { get; init; }

    /// <summary>Whether the next attempt can continue the same order.</summary>
    public bool IsTransient { get; init; }

    /// <summary>Whether <see cref="RetryAt"/> applies to all hosts.</summary>
    public bool IsOutage { get; init; }

    /// <summary>The time before which the CA wants no retry.</summary>
    public DateTimeOffset? RetryAt { get; init; }

    /// <summary>Returns a problem document's text, with its subproblems (RFC 8555, 6.7.1), or null.</summary>
    public static string? DetailOf(JsonObject? problem)
    {
        // The outer text is often only "Errors during validation".
        var causes = problem.Items("subproblems").Select(one => one.TextOrNull("detail")).OfType<string>().ToList();
        var outer = problem.TextOrNull("detail");
        if (causes.Count == 0) return outer;
        return outer is null ? string.Join("; ", causes) : $"{outer}: {string.Join("; ", causes)}";
    }
}
