using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;

namespace ControlPlane.Server.Security;

/// <summary>
/// The keys that the servers share, and the state of their rotation: prepare, activate, retire (ADR 87). Immutable.
/// </summary>
internal sealed class Keyring
{
    private readonly ConcurrentDictionary<string, byte[]> _ticketKeys = new();

    public Keyring(long generation, KeySet active, KeySet? next = null, KeySet? previous = null)
    {
        Generation = generation;
        Active = active;
        Next = next;
        Previous = previous;
        KeySet[] sets = (next ?? previous) is { } other ? [active, other] : [active];
        Authorities = [.. sets.Select(set => set.Authority).DistinctBy(authority => authority.Fingerprint)];
        TokenKeys = [.. sets.DistinctBy(set => set.Epoch).Select(set => set.TokenSecret)];
        AuthorityPem = string.Join('\n', Authorities.Select(authority => authority.CertificatePem));
    }

    /// <summary>Incremented by each step.</summary>
    public long Generation { get; }

    /// <summary>The keys that sign and encrypt.</summary>
    public KeySet Active { get; }

    /// <summary>Keys that are trusted already, while they reach all servers.</summary>
    public KeySet? Next { get; }

    /// <summary>Keys that are still trusted, while clients get new credentials.</summary>
    public KeySet? Previous { get; }

    /// <summary>The trusted CAs, the active one first.</summary>
    public IReadOnlyList<CertificateAuthority> Authorities { get; }

    public string AuthorityPem { get; }

    /// <summary>The trusted token keys, the active one first.</summary>
    public IReadOnlyList<byte[]> TokenKeys { get; }

    public string TokenKeyId => field ??= TokenKey.IdOf(Active.TokenSecret);

    /// <summary>Sorts by generation. A hash breaks the tie between steps that two servers took concurrently.</summary>
    public string Version => field ??= $"{Generation:D8}-" + Convert.ToHexStringLower(SHA256.HashData(
        Encoding.UTF8.GetBytes(string.Join(';', new[] { Active, Next, Previous }
            .Select(set => $"{set?.Authority.Fingerprint},{set?.Epoch},{set?.EncryptionKeyId}")))))[..16];

    public static Keyring Parse(JsonNode? json) => new(json.Number("generation") ?? 0, KeySet.Parse(json.At("active")),
        json.Object("next") is { } next ? KeySet.Parse(next) : null,
        json.Object("previous") is { } previous ? KeySet.Parse(previous) : null);

    public bool IsNewerThan(string version) => string.CompareOrdinal(Version, version) > 0;

    public Keyring Prepare(KeySet next) => new(Generation + 1, Active, next);

    /// <summary>If only the encryption key changes, there are no credentials to retire afterwards.</summary>
    public Keyring Activate() => new(Generation + 1, Next!, previous: Next!.Epoch == Active.Epoch ? null : Active);

    public Keyring Retire() => new(Generation + 1, Active);

    /// <summary>
    /// Derives the key of join tokens or dashboard sessions. It changes at retirement, so that none of those outlives
    /// the old credential that requested it.
    /// </summary>
    public byte[] TicketKey(string purpose) => _ticketKeys.GetOrAdd(
        purpose, static (label, oldest) => oldest.Authority.DeriveKey(label + oldest.Epoch), Previous ?? Active);

    public JsonObject ToJson() => new()
    {
        ["generation"] = Generation,
        ["active"] = Active.ToJson(),
        ["next"] = Next?.ToJson(),
        ["previous"] = Previous?.ToJson(),
    };
}
