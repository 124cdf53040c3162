using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Authenticates a connection by its client certificate. The TLS handshake has already rejected certificates that the
/// cluster CA did not issue, but not those that have expired.
/// </summary>
internal sealed class ClientCertificates(CertificateTrust trust)
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const string Subject = "the client certificate";

    private static readonly object IdentityItem = new();
    private static readonly Identity None = new(Caller.Anonymous, () => false);

    // The handshake also uses the system clock.
    private static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    /// <summary>
    /// Whether a handshake may complete. A failed one cannot give a reason, so it also accepts a certificate whose only
    /// fault is its expiry, for <see cref="Authenticate"/> to reject.
    /// </summary>
    public static bool MayConnect(X509Certificate2 certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors == SslPolicyErrors.None) return true;
        return errors == SslPolicyErrors.RemoteCertificateChainErrors && chain is { ChainElements.Count: > 1 }
            && certificate.NotAfter < Now
            && chain.ChainStatus.All(fault => fault.Status == X509ChainStatusFlags.NotTimeValid)
            && chain.ChainElements.Skip(1).All(issuer => issuer.ChainElementStatus.Length == 0);
    }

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
            if (identity.RemovalId is { } mark && trust.IsRevoked(mark)) throw RemovedHost.Rejection();
            throw ApiErrors.Unauthorized("the client certificate was revoked or its CA retired; request a new one");
        }

        CheckExpiry(http, identity);
        if (isLongRunning || MayLast(http.Request.Path.Value ?? ""))
        {
            var end = CredentialEnd.For(http, "the client certificate is no longer accepted; get a new one");
            http.Response.RegisterForDispose(trust.Watch(identity.IsRejected, end));
        }

        return identity.Caller;
    }

    private static void CheckExpiry(HttpContext http, Identity identity)
    {
        if (identity.Caller.Expires is not { } expires || Now < identity.NoticeFrom) return;
        var isExpired = expires < Now;
        if (isExpired && !identity.OutlivesExpiry)
        {
            http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            throw CredentialExpiry.Reject(http.Response, Subject, expires, RemedyFor(identity.Caller));
        }

        if (isExpired || identity.Caller.IsIn(Caller.Nodes) || identity.Caller.IsPeer) return;
        CredentialExpiry.Announce(http.Response, Subject, expires, RemedyFor(identity.Caller));
    }

    private static string RemedyFor(Caller caller)
    {
        if (caller.IsIn(Caller.Nodes)) return "join again with a token from `controlplane token create --node NAME`";
        return caller.IsIn(Caller.Masters)
            ? "copy the current kubeconfig from a server's data directory" : "request a new one";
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
        return new(caller, trust.RejectionOf(certificate))
        {
            NoticeFrom = CredentialExpiry.NoticeFrom(certificate.NotBefore, certificate.NotAfter),
            OutlivesExpiry = isRenewed && Now <= certificate.NotAfter,
            RemovalId = caller.IsIn(Caller.Nodes) ? $"{certificate.SerialNumber}/{RemovedHost.MarkOf(user)}" : null,
        };
    }

    private sealed record Identity(Caller Caller, Func<bool> IsRejected)
    {
        public DateTimeOffset NoticeFrom { get; init; }

        /// <summary>Whether the connection stays usable. Only if it was authenticated before the expiry.</summary>
        public bool OutlivesExpiry { get; init; }

        /// <summary>The certificate ID that counts as revoked if a node's host was removed. Null for others.</summary>
        public string? RemovalId { get; init; }
    }
}
