using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Pki;

namespace ControlPlane.Server.Security;

/// <summary>One key of each kind.</summary>
/// <param name="CrossCertificates">
/// This CA signed by its predecessor, that one by its own, and so on, in PEM. Servers send them, so that clients that
/// know only an earlier CA still verify the servers.
/// </param>
/// <param name="Epoch">Random, and replaced together with the token key. "" before the first rotation.</param>
/// <param name="EncryptionKeyId">A key in the key file, or null if Secrets are not encrypted.</param>
internal sealed record KeySet(CertificateAuthority Authority, IReadOnlyList<string> CrossCertificates,
    byte[] TokenSecret, string Epoch, string? EncryptionKeyId)
{
    // Each adds 500 bytes to a handshake, and Java accepts chains of at most ten.
    private const int CrossCertificatesMax = 5;

    /// <summary>Returns the keys of a cluster that has never rotated any (ADR 87).</summary>
    public static KeySet Initial(CertificateAuthority authority, string? encryptionKeyId) =>
        new(authority, [], authority.DeriveKey("controlplane token signing key 1"), "", encryptionKeyId);

    public static KeySet Parse(JsonNode? json) => new(
        CertificateAuthority.Load(json.Text("caCertificate"), json.Text("caKey")), json.Texts("crossCertificates"),
        Convert.FromBase64String(json.Text("tokenKey")) is { Length: 32 } secret ? secret
            : throw new FormatException("tokenKey must have 32 bytes"),
        json.Text("epoch"), json.TextOrNull("encryptionKeyId"));

    public KeySet WithNewTokenKey() => this with
    {
        TokenSecret = RandomNumberGenerator.GetBytes(32),
        Epoch = RandomNumberGenerator.GetHexString(16, lowercase: true),
    };

    /// <summary>Also replaces the token key, because the first one is derived from the CA's.</summary>
    public KeySet WithNewAuthority(DateTimeOffset now)
    {
        var (next, cross) = Authority.CreateSuccessor(now);
        return WithNewTokenKey() with
        {
            Authority = next,
            CrossCertificates = [.. CrossCertificates.Prepend(cross).Take(CrossCertificatesMax)],
        };
    }

    public JsonObject ToJson() => new()
    {
        ["caCertificate"] = Authority.CertificatePem,
        ["caKey"] = Authority.KeyPem,
        ["crossCertificates"] = new JsonArray([.. CrossCertificates.Select(pem => JsonValue.Create(pem))]),
        ["tokenKey"] = Convert.ToBase64String(TokenSecret),
        ["epoch"] = Epoch,
        ["encryptionKeyId"] = EncryptionKeyId,
    };
}
