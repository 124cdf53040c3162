using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Replica;

/// <summary>
/// This process's TLS certificate and private key, which can be rotated while it is listening. New connections use the
/// new certificate, and existing ones are unaffected.
/// </summary>
/// <remarks>Thread-safe. A replaced certificate is not disposed, because a handshake may still use it.</remarks>
/// <param name="chain">Intermediate certificates to send with it.</param>
public sealed class RenewableCertificate(X509Certificate2 certificate, X509Certificate2Collection? chain = null)
{
    private volatile SslStreamCertificateContext _context = CertificateContexts.Create(certificate, chain);

    public X509Certificate2 Current => _context.TargetCertificate;

    /// <summary>The certificate context, shared by all handshakes.</summary>
    public SslStreamCertificateContext Context => _context;

    public void Replace(X509Certificate2 certificate, X509Certificate2Collection? chain = null) =>
        _context = CertificateContexts.Create(certificate, chain);
}
