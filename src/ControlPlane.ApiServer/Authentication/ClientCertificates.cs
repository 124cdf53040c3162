using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Errors;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Authenticates a connection by its client certificate. The TLS handshake has already rejected certificates that the
/// cluster CA did not issue.
/// </summary>
internal static class ClientCertificates
{
    private static readonly object IdentityItem = new();
    private static readonly Identity None = new(Caller.Anonymous, null);

    /// <summary>Returns <see cref="Caller.Anonymous"/> if the client sent no certificate.</summary>
    /// <exception cref="ApiException">401 if it names no user or has expired since the handshake.</exception>
    public static Caller Authenticate(HttpContext http)
    {
        if (!http.Request.IsHttps) return Caller.Anonymous;
        var identity = OfConnection(http);

        // The handshake also uses the system clock.
        return identity.Expires is { } expires && expires < TimeProvider.System.GetUtcNow()
            ? throw ApiErrors.Unauthorized("the client certificate has expired; request a new one")
            : identity.Caller;
    }

    private static Identity OfConnection(HttpContext http)
    {
        var items = http.Features.Get<IConnectionItemsFeature>()?.Items;
        if (items is null) return Read(http.Connection.ClientCertificate);

        // HTTP/2 streams run concurrently, and the dictionary is not thread-safe.
        lock (items)
        {
            if (items.TryGetValue(IdentityItem, out var known) && known is Identity identity) return identity;
            items[IdentityItem] = identity = Read(http.Connection.ClientCertificate);
            return identity;
        }
    }

    private static Identity Read(X509Certificate2? certificate)
    {
        if (certificate is null) return None;
        var (user, groups) = CertificateSubject.Of(certificate.SubjectName);
        if (user.Length == 0)
        {
            throw ApiErrors.Unauthorized("the client certificate names no user: its subject needs a CN");
        }

        var id = $"X509SHA256={Convert.ToHexStringLower(SHA256.HashData(certificate.RawDataMemory.Span))}";
        var caller = new Caller(user, groups.Contains(Caller.Authenticated) ? groups : groups.Add(Caller.Authenticated))
        {
            Extra = Caller.Anonymous.Extra.Add("authentication.kubernetes.io/credential-id", [id]),
            Expires = certificate.NotAfter,
        };

        // Agents and plug-ins renew their certificates without reconnecting, so their connections outlive them.
        var isRenewed = caller.IsIn(Caller.Nodes) || caller.IsIn(Caller.Masters);
        return new(caller, isRenewed ? null : certificate.NotAfter);
    }

    private sealed record Identity(Caller Caller, DateTimeOffset? Expires);
}
