using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.ApiServer.Pki;

/// <summary>
/// The client certificate with which a server vouches for users at aggregated APIs, and its CA. Whoever has such a
/// certificate can claim to be anyone there, so this CA signs nothing else. Its key is derived from the cluster CA's,
/// and is therefore the same on every server (ADR 90). Thread-safe.
/// </summary>
public sealed class FrontProxyIdentity
{
    /// <summary>The common name of the client certificate, as kubeadm chooses it.</summary>
    internal const string ClientName = "front-proxy-client";

    private readonly Lazy<X509Certificate2> _authority;
    private readonly Lazy<SslStreamCertificateContext> _client;

    public FrontProxyIdentity(CertificateAuthority cluster)
    {
        _authority = new(() => Derive(cluster));
        _client = new(() => Issue(_authority.Value));
    }

    /// <summary>The CA certificate. Its signature differs between servers, but its name and key do not.</summary>
    internal string AuthorityPem => _authority.Value.ExportCertificatePem();

    /// <summary>The client certificate. Its key exists only in this process.</summary>
    internal SslStreamCertificateContext Client => _client.Value;

    /// <summary>Returns whether a PEM certificate is this CA's, as created by any server.</summary>
    internal bool IsAuthority(string pem)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(pem);
        }
        catch (CryptographicException)
        {
            return false;
        }

        return certificates is [var only] && only.Subject == _authority.Value.Subject
            && only.GetPublicKeyString() == _authority.Value.GetPublicKeyString();
    }

    private static X509Certificate2 Derive(CertificateAuthority cluster)
    {
        var scalar = cluster.DeriveKey("controlplane front-proxy ca");
        scalar[0] &= 0x7f; // The scalar must be less than the order of the curve.
        using var key = ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = scalar });
        var request = new CertificateRequest("CN=front-proxy-ca", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        using var period = X509Certificate2.CreateFromPem(cluster.CertificatePem);
        return request.CreateSelfSigned(period.NotBefore, period.NotAfter);
    }

    private static SslStreamCertificateContext Issue(X509Certificate2 authority)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={ClientName}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.2")], false));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(authority, true, false));
        using var issued = request.Create(
            authority, authority.NotBefore, authority.NotAfter, [1, .. RandomNumberGenerator.GetBytes(15)]);
        return SslStreamCertificateContext.Create(issued.CopyWithPrivateKey(key), null, offline: true);
    }
}
