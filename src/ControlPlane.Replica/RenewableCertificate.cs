using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Replica;

/// <summary>The certificate that this process presents, with its private key. It can be replaced while ports are open:
/// later connections get the new one, open ones go on.</summary>
/// <remarks>Any thread. A replaced certificate is not disposed, since a handshake may still use it.</remarks>
public sealed class RenewableCertificate(X509Certificate2 certificate)
{
    private volatile SslStreamCertificateContext _context = ContextOf(certificate);

    public X509Certificate2 Current => _context.TargetCertificate;

    /// <summary>The same for handshakes; made once for all of them.</summary>
    public SslStreamCertificateContext Context => _context;

    public void Replace(X509Certificate2 certificate) => _context = ContextOf(certificate);

    // Offline: the authority is the cluster's own, and no network has more certificates of it.
    private static SslStreamCertificateContext ContextOf(X509Certificate2 certificate) =>
        SslStreamCertificateContext.Create(certificate, additionalCertificates: null, offline: true);
}
