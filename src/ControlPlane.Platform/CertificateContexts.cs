using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Platform;

/// <summary>Prepares certificates for TLS handshakes.</summary>
internal static class CertificateContexts
{
    /// <summary>Returns a context that sends the given chain, whatever this host trusts.</summary>
    /// <remarks>
    /// By default, .NET ends the chain at the first root in the host's store. That drops a cross-signed certificate,
    /// which clients with an older store need. The chain takes the store's place in the context, so a handshake that
    /// verifies its peer must set its own chain policy.
    /// </remarks>
    public static SslStreamCertificateContext Create(X509Certificate2 certificate, X509Certificate2Collection? chain)
    {
        var trust = chain is null ? null : SslCertificateTrust.CreateForX509Collection(chain);
        return SslStreamCertificateContext.Create(certificate, chain, offline: true, trust);
    }
}
