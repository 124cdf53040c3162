using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Images.Registries;

internal sealed record RegistryToken(AuthenticationHeaderValue Header, TimeSpan ExpiresAt);

/// <summary>
/// Sends authenticated requests to one repository at one endpoint, using Basic or Docker bearer token authentication.
/// </summary>
/// <param name="tokens">The token cache, shared by all sessions.</param>
internal sealed class RepositorySession(RegistryTransport transport, RegistryEndpoint endpoint, ImageReference image,
    RegistryLogin? login, ConcurrentDictionary<(Uri Repository, RegistryLogin? Login), RegistryToken> tokens,
    TimeProvider time)
{
    private static readonly TimeSpan DefaultTokenLifetime = TimeSpan.FromSeconds(60);

    private readonly Uri _repository = new($"{endpoint.ApiRoot.AbsoluteUri}{image.Repository}/");

    /// <summary>The actions in the scope of a token.</summary>
    public required string Actions { get; init; }

    /// <inheritdoc cref="RegistryClient.LoginFile"/>
    public string? LoginFile { get; init; }

    /// <summary>Sends a request, and repeats it with a new token if challenged.</summary>
    /// <param name="path">The path within the repository, such as <c>manifests/latest</c>.</param>
    /// <returns>A successful response.</returns>
    /// <exception cref="RegistryException">The request failed.</exception>
    public Task<HttpResponseMessage> SendAsync(
        HttpMethod method, string path, Action<HttpRequestMessage> prepare, CancellationToken cancellationToken)
    {
        var query = endpoint.IsMirror ? $"?ns={Uri.EscapeDataString(image.Registry)}" : "";
        return SendAsync(method, new Uri($"{_repository.AbsoluteUri}{path}{query}"), prepare, cancellationToken);
    }

    /// <summary>Sends a request to a URL that the registry supplied. Another origin gets no credentials.</summary>
    public async Task<HttpResponseMessage> SendAsync(
        HttpMethod method, Uri url, Action<HttpRequestMessage> prepare, CancellationToken cancellationToken)
    {
        if (RegistryTransport.OriginOf(url) != RegistryTransport.OriginOf(_repository))
        {
            return await EnsureSuccessAsync(
                await transport.SendAsync(method, url, null, prepare, cancellationToken), cancellationToken);
        }

        var token = tokens.TryGetValue((_repository, login), out var cached) && time.GetUptime() < cached.ExpiresAt
            ? cached : null;
        var response = await transport.SendAsync(method, url, token?.Header, prepare, cancellationToken);

        // Ignore challenges from a redirect target, which must not receive the registry's credentials.
        if (response.StatusCode == HttpStatusCode.Unauthorized
            && RegistryTransport.OriginOf(response.RequestMessage!.RequestUri!) == RegistryTransport.OriginOf(url))
        {
            using var challenge = response;
            token = tokens[(_repository, login)] = await AuthenticateAsync(challenge, cancellationToken);
            response = await transport.SendAsync(method, url, token.Header, prepare, cancellationToken);
        }

        return await EnsureSuccessAsync(response, cancellationToken);
    }

    /// <summary>Returns a successful response. Disposes any other and throws its error.</summary>
    public async Task<HttpResponseMessage> EnsureSuccessAsync(
        HttpResponseMessage response, CancellationToken cancellationToken)
    {
        if (response.IsSuccessStatusCode) return response;
        using (response) throw await ErrorOfAsync(response, cancellationToken);
    }

    private async Task<RegistryToken> AuthenticateAsync(
        HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var challenges = response.Headers.NonValidated.TryGetValues("WWW-Authenticate", out var headers)
            ? headers.SelectMany(AuthChallenge.Parse) : [];
        var anHourFromNow = time.GetUptime() + TimeSpan.FromHours(1);
        if (login is { RegistryToken.Length: > 0 }) return new(new AuthenticationHeaderValue("Bearer",
            login.RegistryToken), anHourFromNow);
        if (challenges.FirstOrDefault(challenge => challenge.Scheme == "bearer") is { } bearer)
        {
            return await FetchTokenAsync(bearer.Parameters, cancellationToken);
        }

        return login is null ? throw await ErrorOfAsync(response, cancellationToken)
            : new(login.BasicHeader, anHourFromNow);
    }

    private async Task<RegistryToken> FetchTokenAsync(
        Dictionary<string, string> challenge, CancellationToken cancellationToken)
    {
        if (!Uri.TryCreate(challenge.GetValueOrDefault("realm"), UriKind.Absolute, out var realm))
        {
            throw new RegistryException($"{image.Registry} requires a token, but its challenge has no realm URL");
        }

        if (login is not null && realm.Scheme != Uri.UriSchemeHttps && _repository.Scheme == Uri.UriSchemeHttps)
        {
            throw new RegistryException($"{image.Registry} requests the password over plain HTTP, at {realm}");
        }

        var service = challenge.GetValueOrDefault("service", "");
        var scopes = challenge.GetValueOrDefault("scope", "").Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Union([$"repository:{endpoint.RepositoryPrefix}{image.Repository}:{Actions}"]).ToList();
        using var response = await EnsureSuccessAsync(
            await RequestTokenAsync(realm, service, scopes, cancellationToken), cancellationToken);
        var document = ParseObject(await transport.ReadDocumentAsync(response, cancellationToken));
        var token = StringOf(document?["token"]) ?? StringOf(document?["access_token"])
            ?? throw new RegistryException($"{realm} responded without a token");
        var lifetime = document?["expires_in"] is JsonValue value && value.TryGetValue(out long seconds) && seconds > 0
            ? Saturating.Seconds(seconds) : DefaultTokenLifetime;

        // Subtract a margin, so that the token does not expire in transit.
        return new(new AuthenticationHeaderValue("Bearer", token), time.GetUptime() + (lifetime * 0.9));
    }

    private async Task<HttpResponseMessage> RequestTokenAsync(
        Uri realm, string service, List<string> scopes, CancellationToken cancellationToken)
    {
        if (login is { IdentityToken.Length: > 0 })
        {
            var form = new Dictionary<string, string>
            {
                ["grant_type"] = "refresh_token",
                ["refresh_token"] = login.IdentityToken,
                ["client_id"] = "controlplane",
                ["service"] = service,
                ["scope"] = string.Join(' ', scopes),
            };
            var response = await transport.SendAsync(HttpMethod.Post, realm, null,
                request => request.Content = new FormUrlEncodedContent(form), cancellationToken);

            // A token service without OAuth2 accepts the identity token as a password.
            if (response.StatusCode is not (HttpStatusCode.NotFound or HttpStatusCode.MethodNotAllowed))
            {
                return response;
            }

            response.Dispose();
        }

        string[] query =
        [
            realm.Query.TrimStart('?'),
            service.Length > 0 ? $"service={Uri.EscapeDataString(service)}" : "",
            .. scopes.Select(scope => $"scope={Uri.EscapeDataString(scope)}"),
        ];
        var url = new UriBuilder(realm) { Query = string.Join('&', query.Where(part => part.Length > 0)) };
        return await transport.SendAsync(HttpMethod.Get, url.Uri, login?.BasicHeader, null, cancellationToken);
    }

    private async Task<RegistryException> ErrorOfAsync(
        HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var body = ParseObject(await transport.ReadDocumentAsync(response, cancellationToken));
        var detail = body?["errors"] is JsonArray and [JsonObject first, ..] ? StringOf(first["message"]) : null;
        var what = $"{image}: {(int)response.StatusCode} {detail ?? response.ReasonPhrase}";
        var message = response.StatusCode switch
        {
            _ when image.Registry == ImageTag.RegistryHost => what,
            HttpStatusCode.NotFound => $"{what}: not found",
            HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden when LoginFile is not null =>
                $"{what}: the repository does not exist, or requires a valid login in {LoginFile}",
            HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden when login is null =>
                $"{what}: the repository does not exist, or requires a login: add a Secret to imagePullSecrets",
            HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden =>
                $"{what}: the registry rejects {login} from imagePullSecrets",
            HttpStatusCode.TooManyRequests => $"{what}: too many requests; a login may have a higher limit",
            _ => what,
        };
        return new(endpoint.IsMirror ? $"{message} (from {endpoint.ApiRoot})" : message,
            RegistryTransport.IsTransient(response.StatusCode) ? RegistryFailure.Transient : RegistryFailure.Rejected)
        {
            Status = response.StatusCode,
            RetryAfter = response.Headers.RetryAfter?.Delta ?? response.Headers.RetryAfter?.Date - time.GetUtcNow(),
        };
    }

    private static JsonObject? ParseObject(byte[] json)
    {
        try
        {
            return JsonNode.Parse(json, documentOptions: new() { AllowDuplicateProperties = false }) as JsonObject;
        }
        catch (JsonException)
        {
            // Probably an HTML error page from a proxy.
            return null;
        }
    }

    private static string? StringOf(JsonNode? node) =>
        node is JsonValue value && value.TryGetValue(out string? text) && text.Length > 0 ? text : null;
}
