using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Microsoft.IdentityModel.Tokens;

namespace ControlPlane.ApiServer.Oidc;

/// <param name="Document">The discovery document's string values.</param>
internal sealed record ProviderMetadata(IReadOnlyDictionary<string, string> Document, IList<SecurityKey> Keys);

/// <summary>
/// Fetches a provider's discovery document and keys on demand, and keeps them through its outages. Thread-safe.
/// </summary>
internal sealed class OidcDiscovery(string issuer, HttpClient http, TimeProvider time, ILogger logger)
{
    // Anyone can send tokens with unknown key IDs, which must not flood the provider.
    private static readonly TimeSpan FetchIntervalMin = TimeSpan.FromSeconds(10);

    // Bounds how long a key that the provider has withdrawn is trusted.
    private static readonly TimeSpan AgeMax = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private volatile ProviderMetadata? _metadata;
    private volatile bool _isFailing;
    private Task? _fetch;
    private long _fetchedAt;

    /// <param name="keyId">A key that the caller needs, or "". If it is unknown, the keys are fetched again.</param>
    /// <param name="isSuspect">Whether the keys have failed a signature. They are then fetched again too.</param>
    /// <exception cref="ApiException">401 if the provider has never responded.</exception>
    public async Task<ProviderMetadata> GetAsync(string keyId, bool isSuspect = false)
    {
        var isKnown = !isSuspect && _metadata is { } known
            && (keyId.Length == 0 || known.Keys.Any(key => key.KeyId == keyId));
        Task fetch;
        lock (_gate)
        {
            if (_fetch is null
                || (_fetch.IsCompleted && time.GetElapsedTime(_fetchedAt) >= (isKnown ? AgeMax : FetchIntervalMin)))
            {
                _fetch = Task.Run(FetchAsync);
                _fetchedAt = time.GetTimestamp();
            }

            fetch = _fetch;
        }

        if (!isKnown || !_isFailing) await fetch;
        return _metadata ?? throw ApiErrors.Unauthorized(
            $"the OIDC provider {issuer} is unavailable; the server's log has the cause");
    }

    private async Task FetchAsync()
    {
        try
        {
            var document = JsonNode.Parse(
                await ProviderText.GetAsync(http, $"{issuer.TrimEnd('/')}/.well-known/openid-configuration"));
            if (document.Text("issuer") != issuer)
            {
                throw new FormatException($"it reports the issuer \"{document.Text("issuer")}\"");
            }

            if (!document.Text("jwks_uri").StartsWith("https://", StringComparison.Ordinal))
            {
                throw new FormatException("its jwks_uri is not an HTTPS URL");
            }

            var keys = new JsonWebKeySet(await ProviderText.GetAsync(http, document.Text("jwks_uri")));
            _metadata = new(
                document!.AsObject().ToDictionary(field => field.Key, field => field.Value.Text()),
                keys.GetSigningKeys());
            _isFailing = false;
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException or JsonException
            or FormatException or ArgumentException or InvalidOperationException)
        {
            _isFailing = true;
            logger.LogWarning("cannot use the OIDC provider {Issuer}; check --oidc-issuer-url and --oidc-ca-file: "
                + "{Reason}", issuer, failure.GetBaseException().Message);
        }
    }
}
