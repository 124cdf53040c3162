using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;

namespace ControlPlane.Server.Security;

/// <summary>
/// Encrypts keys for one server process, so that they can pass through the store. An ECDH exchange with keys that exist
/// only in memory protects them from later readers of disks and backups. A secret derived from a CA key that both
/// servers have protects them from anyone who can only write to the store.
/// </summary>
internal sealed class KeyDelivery : IDisposable
{
    private readonly ECDiffieHellman _key = ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256);

    public string PublicKey => field ??= Convert.ToBase64String(_key.ExportSubjectPublicKeyInfo());

    /// <param name="recipient">The recipient's <see cref="PublicKey"/>.</param>
    public static JsonObject Seal(JsonObject content, string recipient, CertificateAuthority shared)
    {
        using var sender = new KeyDelivery();
        var data = sender.AgreeWith(recipient, shared).Seal(Encoding.UTF8.GetBytes(content.ToJsonString()), []);
        return new() { ["to"] = recipient, ["from"] = sender.PublicKey, ["data"] = Convert.ToBase64String(data) };
    }

    /// <exception cref="InvalidDataException">It is for another process, or its sender lacks the CA key.</exception>
    public JsonNode? Open(JsonNode delivery, CertificateAuthority shared) => JsonNode.Parse(
        AgreeWith(delivery.Text("from"), shared).Open(Convert.FromBase64String(delivery.Text("data")), []));

    public void Dispose() => _key.Dispose();

    private EncryptionKey AgreeWith(string publicKey, CertificateAuthority shared)
    {
        using var other = ECDiffieHellman.Create();
        other.ImportSubjectPublicKeyInfo(Convert.FromBase64String(publicKey), out _);
        return new(_key.DeriveKeyFromHmac(
            other.PublicKey, HashAlgorithmName.SHA256, shared.DeriveKey("controlplane key delivery")));
    }
}
