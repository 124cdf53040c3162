using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Errors;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Authenticates a connection by its client certificate. The TLS handshake has already rejected certificates that the
/// cluster CA did not issue.
/// </summary>
internal sealed class ClientCertificates(CertificateTrust trust)
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";

    private static readonly object IdentityItem = new();
    private static readonly Identity None = new(Caller.Anonymous, null, () => false);

    /// <summary>Returns <see cref="Caller.Anonymous"/> if the client sent no certificate.</summary>
    /// <exception cref="ApiException">401 if it names no user, is revoked or has expired.</exception>
    public Caller Authenticate(HttpContext http, bool isLongRunning)
    {
        if (!http.Request.IsHttps) return Caller.Anonymous;
        var identity = OfConnection(http);
        if (identity.IsRejected())
        {
            // The client may already have a new certificate, which takes a new connection.
            http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            throw ApiErrors.Unauthorized("the client certificate was revoked or its CA retired; request a new one");
        }

        if (isLongRunning || MayLast(http.Request.Path.Value ?? ""))
        {
            var end = CredentialEnd.For(http, "the client certificate is no longer accepted; get a new one");
            http.Response.RegisterForDispose(trust.Watch(identity.IsRejected, end));
        }

        // The handshake also uses the system clock.
        return identity.Expires is { } expires && expires < TimeProvider.System.GetUtcNow()
            ? throw ApiErrors.Unauthorized("the client certificate has expired; request a new one")
            : identity.Caller;
    }

    // Agents' streams, joins and snapshots have no timeout. Key administration checks the certificate again itself.
    private static bool MayLast(string path) => path.StartsWith("/controlplane/", StringComparison.OrdinalIgnoreCase)
        && !path.StartsWith(IKeyAdministration.Root, StringComparison.Ordinal);

    private Identity OfConnection(HttpContext http)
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

    private Identity Read(X509Certificate2? certificate)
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
            Credential = Revocations.CertificatePrefix + CertificateTrust.IdOf(certificate),
            // As on the Raft port: the CA issues this key usage only to servers.
            IsPeer = certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>()
                .Any(usage => usage.EnhancedKeyUsages[ServerAuthentication] is not null),
        };

        // Agents, plug-ins and servers renew their certificates without reconnecting.
        var isRenewed = caller.IsIn(Caller.Nodes) || caller.IsIn(Caller.Masters) || caller.IsPeer;
        return new(caller, isRenewed ? null : certificate.NotAfter, trust.RejectionOf(certificate));
    }

    private sealed record Identity(Caller Caller, DateTimeOffset? Expires, Func<bool> IsRejected);
}
