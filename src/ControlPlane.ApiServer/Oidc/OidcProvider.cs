using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using Microsoft.AspNetCore.WebUtilities;
using Microsoft.Extensions.Logging;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace ControlPlane.ApiServer.Oidc;

/// <summary>
/// Verifies a provider's ID tokens, and runs the authorization code flow with PKCE for the dashboard. Thread-safe.
/// </summary>
public sealed class OidcProvider : ITokenAuthenticator, IDisposable
{
    private const int TokenLengthMax = 1 << 20, ResponseBytesMax = 1 << 20;

    private static readonly TimeSpan ClockSkew = TimeSpan.FromMinutes(1);

    private readonly OidcOptions _options;
    private readonly TimeProvider _time;
    private readonly HttpClient _http;
    private readonly HttpClient _redirectable;
    private readonly OidcDiscovery _discovery;

    public OidcProvider(OidcOptions options, TimeProvider time, ILogger logger)
    {
        _options = options;
        _time = time;
        var policy = options.Authorities.Count > 0 ? Trust.Only(options.Authorities) : Trust.SystemRoots();
        // The client secret follows no redirect. The documents and keys do, but never away from HTTPS.
        _http = NewClient(followsRedirects: false);
        _redirectable = NewClient(followsRedirects: true);
        _discovery = new(options.Issuer, _redirectable, time, logger);

        HttpClient NewClient(bool followsRedirects)
        {
            var handler = HttpHandlers.Create(
                new() { CertificateChainPolicy = policy }, HttpHandlers.ProxyFor(new Uri(options.Issuer)));
            handler.AllowAutoRedirect = followsRedirects;
            handler.MaxAutomaticRedirections = 10;
            return new(handler) { Timeout = TimeSpan.FromSeconds(10), MaxResponseContentBufferSize = ResponseBytesMax };
        }
    }

    /// <summary>Returns the provider's login page.</summary>
    /// <param name="verifier">The PKCE secret, which only the browser stores.</param>
    /// <exception cref="ApiException">The provider is unavailable.</exception>
    public async Task<string> AuthorizationUrlAsync(string redirectUri, string state, string verifier) =>
        QueryHelpers.AddQueryString(await EndpointAsync("authorization_endpoint"), new Dictionary<string, string?>
        {
            ["response_type"] = "code",
            ["client_id"] = _options.ClientId,
            ["redirect_uri"] = redirectUri,
            ["scope"] = string.Join(' ', _options.Scopes.Prepend("openid").Distinct()),
            ["state"] = state,
            ["nonce"] = NonceOf(verifier),
            ["code_challenge"] = Hash(verifier),
            ["code_challenge_method"] = "S256",
        });

    /// <summary>Exchanges an authorization code, and returns its user.</summary>
    /// <exception cref="ApiException">401 with the reason.</exception>
    public async Task<Caller> RedeemAsync(
        string redirectUri, string code, string verifier, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, await EndpointAsync("token_endpoint"))
        {
            Content = new FormUrlEncodedContent(
            [
                new("grant_type", "authorization_code"), new("client_id", _options.ClientId),
                new("redirect_uri", redirectUri), new("code", code), new("code_verifier", verifier),
            ]),
        };
        if (_options.ClientSecret is { } secret)
        {
            request.Headers.Authorization = new("Basic", Convert.ToBase64String(
                Encoding.UTF8.GetBytes($"{Uri.EscapeDataString(_options.ClientId)}:{Uri.EscapeDataString(secret)}")));
        }

        JsonNode? tokens;
        try
        {
            using var response = await _http.SendAsync(request, cancellationToken);
            var body = await response.Content.ReadAsByteArrayAsync(cancellationToken);
            tokens = JsonNode.Parse(ProviderText.Decode(body));
        }
        catch (Exception failure) when (failure is HttpRequestException or JsonException or OperationCanceledException)
        {
            throw ApiErrors.Unauthorized($"the provider's token endpoint failed: {failure.Message}");
        }

        return (await VerifyAsync(tokens.Text("id_token"), NonceOf(verifier)))?.Caller ?? throw ApiErrors.Unauthorized(
            $"the provider issued no ID token: {tokens.Text("error")} {tokens.Text("error_description")}".TrimEnd());
    }

    public void Dispose()
    {
        _http.Dispose();
        _redirectable.Dispose();
    }

    ValueTask<VerifiedToken?> ITokenAuthenticator.VerifyAsync(string token) => VerifyAsync(token, nonce: null);

    private static string Hash(string text) => Base64Url.EncodeToString(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    // Binds the ID token to the browser, also at a provider that ignores PKCE.
    private static string NonceOf(string verifier) => Hash($"nonce {verifier}");

    private async Task<string> EndpointAsync(string name) =>
        Uri.TryCreate((await _discovery.GetAsync("")).Document.GetValueOrDefault(name), UriKind.Absolute, out var url)
            && url.Scheme == Uri.UriSchemeHttps
            ? url.AbsoluteUri : throw ApiErrors.Unauthorized($"the provider's {name} is not an HTTPS URL");

    private async ValueTask<VerifiedToken?> VerifyAsync(string token, string? nonce)
    {
        if (token.Length > TokenLengthMax || Parse(token) is not var (jwt, claims)) return null;
        if (!_options.Algorithms.Contains(jwt.Alg))
        {
            throw OidcClaims.Rejection("algorithm is not one of the server's --oidc-signing-algs");
        }

        var known = await _discovery.GetAsync(jwt.Kid);
        var result = await ValidateAsync(jwt, known);
        // A provider can replace a key and keep its ID.
        if (result is { IsValid: false, Exception: not SecurityTokenInvalidAudienceException }
            && await _discovery.GetAsync(jwt.Kid, isSuspect: true) is var current && !ReferenceEquals(current, known))
        {
            result = await ValidateAsync(jwt, current);
        }

        if (!result.IsValid)
        {
            throw OidcClaims.Rejection(result.Exception is SecurityTokenInvalidAudienceException
                ? $"audience is not {_options.ClientId}; log in with that client ID" : "signature is invalid");
        }

        var now = _time.GetUtcNow().UtcDateTime;
        if (jwt.ValidTo <= now) throw OidcClaims.Rejection("lifetime has ended; log in again");
        if (jwt.ValidFrom > now + ClockSkew) throw OidcClaims.Rejection("lifetime has not begun; check the clocks");
        if (nonce is not null && claims.Text("nonce") != nonce) throw OidcClaims.Rejection("nonce is another login's");

        // Not cacheable, because the provider can withdraw its key.
        var expires = new DateTimeOffset(jwt.ValidTo.Ticks, TimeSpan.Zero);
        return new(OidcClaims.CallerOf(claims, _options) with { Expires = expires }) { IsCacheable = false };
    }

    private Task<TokenValidationResult> ValidateAsync(JsonWebToken jwt, ProviderMetadata provider) =>
        new JsonWebTokenHandler().ValidateTokenAsync(jwt, new TokenValidationParameters
        {
            IssuerSigningKeys = provider.Keys,
            ValidAlgorithms = _options.Algorithms,
            ValidIssuer = _options.Issuer,
            ValidAudience = _options.ClientId,
            IgnoreTrailingSlashWhenValidatingAudience = false,
            // The caller checks it with the server's TimeProvider.
            ValidateLifetime = false,
            // The cache of verifiers is keyed by the key's ID.
            CryptoProviderFactory = new() { CacheSignatureProviders = false },
        });

    /// <summary>Returns null unless the token is a JWT that names this issuer.</summary>
    private (JsonWebToken, JsonNode?)? Parse(string token)
    {
        try
        {
            var jwt = new JsonWebToken(token);
            var claims = JsonNode.Parse(Base64Url.DecodeFromChars(jwt.EncodedPayload));
            return claims.Text("iss") == _options.Issuer ? (jwt, claims) : null;
        }
        catch (Exception malformed) when (malformed is ArgumentException or FormatException or JsonException
            or InvalidOperationException)
        {
            return null;
        }
    }
}
