using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.ApiServer.Pki;

/// <summary>
/// Issues and verifies stateless, HMAC-signed tickets of the form <c>EXPIRY.ID[.PAYLOAD].SIGNATURE</c>, with the expiry
/// in Unix seconds. Every server of the cluster has the key. Thread-safe.
/// </summary>
/// <param name="key">Use a separate key per purpose, so that a ticket for one purpose is invalid for another.</param>
public sealed class SignedTickets(Func<byte[]> key, TimeProvider time)
{
    // Tickets redeemed or revoked on this server, kept until they expire. Not shared with other servers.
    private readonly ConcurrentDictionary<string, long> _revoked = new(StringComparer.Ordinal);

    /// <param name="payload">Signed, but readable by the ticket's holder.</param>
    public (string Ticket, DateTimeOffset Expires) Issue(TimeSpan lifetime, string payload = "")
    {
        var expires = DateTimeOffset.FromUnixTimeSeconds((time.GetUtcNow() + lifetime).ToUnixTimeSeconds());
        var nonce = Base64Url.EncodeToString(RandomNumberGenerator.GetBytes(12));
        var claim = $"{expires.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture)}.{nonce}";
        if (payload.Length > 0) claim += $".{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(payload))}";
        return ($"{claim}.{SignatureOf(claim)}", expires);
    }

    /// <summary>
    /// Returns whether a ticket was issued by this cluster, has not expired and was not revoked on this server.
    /// </summary>
    public bool IsValid(string ticket) =>
        ExpiryOf(ticket) is { } expiry && time.GetUtcNow().ToUnixTimeSeconds() < expiry
            && !_revoked.ContainsKey(ticket);

    /// <summary>Returns the payload of a valid ticket, or null if the ticket is invalid.</summary>
    public string? PayloadOf(string ticket)
    {
        if (!IsValid(ticket)) return null;
        if (ticket.Split('.') is not [_, _, var payload, _]) return "";
        return Encoding.UTF8.GetString(Base64Url.DecodeFromChars(payload));
    }

    /// <summary>Revokes a ticket.</summary>
    /// <returns>False if it was invalid or another caller revoked it first.</returns>
    public bool Revoke(string ticket)
    {
        var now = time.GetUtcNow().ToUnixTimeSeconds();
        foreach (var (old, end) in _revoked)
        {
            if (end <= now) _revoked.TryRemove(old, out _);
        }

        return IsValid(ticket) && _revoked.TryAdd(ticket, ExpiryOf(ticket)!.Value);
    }

    // Returns null if the ticket was not signed by this cluster.
    private long? ExpiryOf(string ticket)
    {
        var signatureStart = ticket.LastIndexOf('.');
        var expiryEnd = ticket.IndexOf('.', StringComparison.Ordinal);
        if (expiryEnd < 0 || expiryEnd == signatureStart) return null;
        var isSigned = CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(ticket[(signatureStart + 1)..]),
            Encoding.UTF8.GetBytes(SignatureOf(ticket[..signatureStart])));
        return isSigned && long.TryParse(ticket.AsSpan(0, expiryEnd),
            NumberStyles.None, CultureInfo.InvariantCulture, out var expiry) ? expiry : null;
    }

    private string SignatureOf(string claim) =>
        Base64Url.EncodeToString(HMACSHA256.HashData(key(), Encoding.UTF8.GetBytes(claim)));
}
