using System.Buffers.Text;
using System.Text.Json.Nodes;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Signs and verifies JSON Web Tokens with ES256. Created on first use, so that Microsoft.IdentityModel is not
/// loaded until then. Thread-safe.
/// </summary>
internal sealed class JwtSigner
{
    public const string Algorithm = SecurityAlgorithms.EcdsaSha256;

    // Our own tokens have about 1,000 characters, plus their audiences.
    private const int TokenLengthMax = 32 << 10;

    private readonly JsonWebTokenHandler _handler = new()
    {
        SetDefaultTimesOnTokenCreation = false,
        MaximumTokenSizeInBytes = TokenLengthMax,
    };

    private readonly List<ECDsaSecurityKey> _keys;
    private readonly TokenValidationParameters _validation;

    /// <param name="secrets">Random secrets of 32 bytes, one per key. The first key signs, and all verify.</param>
    public JwtSigner(IReadOnlyList<byte[]> secrets)
    {
        Secrets = secrets;
        _keys = [.. secrets.Select(KeyOf)];

        // The result is cached, so the authenticators check the claims.
        _validation = new()
        {
            IssuerSigningKeys = _keys,
            ValidAlgorithms = [Algorithm],
            ValidateIssuer = false,
            ValidateAudience = false,
            ValidateLifetime = false,
        };
    }

    public IReadOnlyList<byte[]> Secrets { get; }

    public string SigningKeyId => _keys[0].KeyId;

    public bool Trusts(string keyId) => keyId == SigningKeyId || _keys.Exists(key => key.KeyId == keyId);

    public string Sign(JsonObject claims) =>
        _handler.CreateToken(claims.ToJsonString(), new SigningCredentials(_keys[0], Algorithm));

    /// <summary>Returns the claims and the key, or null if none of the keys signed the token.</summary>
    public async Task<(JsonObject Claims, string KeyId)?> VerifyAsync(string token) =>
        await _handler.ValidateTokenAsync(token, _validation) is { IsValid: true, SecurityToken: JsonWebToken jwt }
            && JsonNode.Parse(Base64Url.DecodeFromChars(jwt.EncodedPayload)) is JsonObject claims
            ? (claims, jwt.SigningKey.KeyId) : null;

    /// <summary>Returns the public keys as a JSON Web Key Set.</summary>
    public JsonObject KeySet() => new() { ["keys"] = new JsonArray([.. _keys.Select(PublicKeyOf)]) };

    private static JsonObject PublicKeyOf(ECDsaSecurityKey key)
    {
        var point = key.ECDsa.ExportParameters(includePrivateParameters: false).Q;
        return new()
        {
            ["use"] = "sig",
            ["kty"] = "EC",
            ["kid"] = key.KeyId,
            ["crv"] = "P-256",
            ["alg"] = Algorithm,
            ["x"] = Base64Url.EncodeToString(point.X),
            ["y"] = Base64Url.EncodeToString(point.Y),
        };
    }

    private static ECDsaSecurityKey KeyOf(byte[] secret) => new(TokenKey.Of(secret)) { KeyId = TokenKey.IdOf(secret) };
}
