using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.ApiServer.Pki;

/// <summary>
/// The client certificate with which a server vouches for users at aggregated APIs, and its CA. Whoever has such a
/// certificate can claim to be anyone there, so this CA signs nothing else. Its key is derived from the cluster CA's,
/// and is therefore the same on every server (ADR 87). Thread-safe.
/// </summary>
public sealed class FrontProxyIdentity
{
    /// <summary>The common name of the client certificate, as kubeadm chooses it.</summary>
    internal const string ClientName = "front-proxy-client";

    private volatile Lazy<List<X509Certificate2>> _authorities;
    private volatile Lazy<SslStreamCertificateContext> _client;

    public FrontProxyIdentity(CertificateAuthority cluster) => Replace([cluster]);

    /// <summary>The CA certificates. Signatures differ between servers, but names and keys do not.</summary>
    internal string AuthorityPem => string.Join('\n', _authorities.Value.Select(one => one.ExportCertificatePem()));

    /// <summary>The client certificate. Its key exists only in this process.</summary>
    internal SslStreamCertificateContext Client => _client.Value;

    /// <param name="cluster">
    /// The cluster's CAs, oldest first. That one is used until it is retired, which gives backends time to reload.
    /// </param>
    [MemberNotNull(nameof(_authorities), nameof(_client))]
    public void Replace(IReadOnlyList<CertificateAuthority> cluster)
    {
        var authorities = _authorities = new(() => [.. cluster.Select(Derive)]);
        _client = new(() => Issue(authorities.Value[0]));
    }

    /// <summary>Returns whether PEM certificates are these CAs', as created by any server.</summary>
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

        return certificates.Select(KeyOf).SequenceEqual(_authorities.Value.Select(KeyOf));

        static (string, string) KeyOf(X509Certificate2 one) => (one.Subject, one.GetPublicKeyString());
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
        return CertificateContexts.Create(issued.CopyWithPrivateKey(key), null);
    }
}
