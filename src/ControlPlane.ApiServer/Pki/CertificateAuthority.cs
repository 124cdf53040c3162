using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Pki;

/// <summary>
/// The cluster's certificate authority: one ECDSA P-256 key that signs server, user and node certificates.
/// </summary>
public sealed class CertificateAuthority
{
    // Ten years, because the CA is rotated manually. Servers renew leaf certificates automatically.
    private static readonly TimeSpan AuthorityLifetime = TimeSpan.FromDays(3653);
    private static readonly TimeSpan LeafLifetime = TimeSpan.FromDays(365);

    // Tolerates clock skew, so that a new certificate is not rejected as "not yet valid".
    private static readonly TimeSpan Backdate = TimeSpan.FromHours(1);

    private readonly X509Certificate2 _certificate;

    private CertificateAuthority(X509Certificate2 certificate) => _certificate = certificate;

    /// <summary>The CA certificate in PEM.</summary>
    public string CertificatePem => _certificate.ExportCertificatePem();

    /// <summary>The private key in PKCS #8 PEM. Must be readable only by its owner.</summary>
    public string KeyPem => _certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem();

    /// <summary>
    /// The SHA-256 of the DER certificate in lowercase hex. Lets an agent verify the cluster before trusting it.
    /// </summary>
    public string Fingerprint => Convert.ToHexStringLower(SHA256.HashData(_certificate.RawData));

    public static CertificateAuthority Create(DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=controlplane-ca", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(
            X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign | X509KeyUsageFlags.DigitalSignature, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        return new(request.CreateSelfSigned(now - Backdate, now + AuthorityLifetime));
    }

    public static CertificateAuthority Load(string certificatePem, string keyPem) =>
        new(X509Certificate2.CreateFromPem(certificatePem, keyPem));

    /// <summary>
    /// Issues a server certificate for the given host names and addresses. It is also valid for client authentication
    /// between Raft peers.
    /// </summary>
    public IssuedCertificate IssueServer(string commonName, IEnumerable<string> hosts, DateTimeOffset now)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (var host in hosts.Distinct(StringComparer.OrdinalIgnoreCase))
        {
            if (IPAddress.TryParse(host, out var address)) names.AddIpAddress(address);
            else names.AddDnsName(host);
        }

        return Issue(new X500DistinguishedName($"CN={commonName}"), now, request =>
        {
            request.CertificateExtensions.Add(names.Build());
            request.CertificateExtensions.Add(
                new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1"), new Oid("1.3.6.1.5.5.7.3.2")], false));
        });
    }

    /// <summary>
    /// Issues a client certificate. As in Kubernetes, the common name is the user and the organization is the group.
    /// </summary>
    public IssuedCertificate IssueClient(string user, string group, DateTimeOffset now) =>
        Issue(SubjectOf(user, group), now, request =>
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.2")], false)));

    /// <summary>
    /// Like <see cref="IssueClient"/>, but with an RSA key, as kubeadm issues it. fabric8, the client used by Spark,
    /// Flink and Jenkins, cannot read an ECDSA key from a kubeconfig.
    /// </summary>
    public IssuedCertificate IssueRsaClient(string user, string group, DateTimeOffset now)
    {
        using var key = RSA.Create(2048);
        return new(SignClient(user, group, new PublicKey(key), now), key.ExportRSAPrivateKeyPem());
    }

    /// <summary>
    /// Like <see cref="IssueClient"/>, but for a public key whose private key stays with the requester.
    /// </summary>
    /// <returns>The certificate in PEM.</returns>
    public string SignClient(string user, string group, PublicKey key, DateTimeOffset now) =>
        SignClient(SubjectOf(user, group), key, now, null);

    /// <param name="lifetime">Limited to one year, which is also the default.</param>
    internal string SignClient(X500DistinguishedName subject, PublicKey key, DateTimeOffset now, TimeSpan? lifetime)
    {
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.2")], false));
        using var certificate = Sign(request, now, lifetime < LeafLifetime ? lifetime : null);
        return certificate.ExportCertificatePem();
    }

    /// <summary>
    /// Derives a purpose-specific secret key from the CA's private key with HKDF. It is the same on every server.
    /// </summary>
    public byte[] DeriveKey(string purpose)
    {
        using var key = _certificate.GetECDsaPrivateKey()!;
        return HKDF.DeriveKey(
            HashAlgorithmName.SHA256, key.ExportParameters(true).D!, 32, info: Encoding.UTF8.GetBytes(purpose));
    }

    private IssuedCertificate Issue(
        X500DistinguishedName subject, DateTimeOffset now, Action<CertificateRequest> extend)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        extend(request);
        using var certificate = Sign(request, now);
        return new(certificate.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem());
    }

    private X509Certificate2 Sign(CertificateRequest request, DateTimeOffset now, TimeSpan? lifetime = null)
    {
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, true));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(_certificate, true, false));
        var serial = RandomNumberGenerator.GetBytes(16);
        serial[0] &= 0x7f; // A serial number must be positive.
        using var key = _certificate.GetECDsaPrivateKey()!;
        return request.Create(_certificate.SubjectName, X509SignatureGenerator.CreateForECDsa(key),
            now - Backdate, Earlier(now + (lifetime ?? LeafLifetime), _certificate.NotAfter), serial);
    }

    private static X500DistinguishedName SubjectOf(string user, string group) =>
        new CertificateSubject(user, [group]).ToName();

    private static DateTimeOffset Earlier(DateTimeOffset left, DateTimeOffset right) => left < right ? left : right;
}

/// <param name="CertificatePem">The certificate.</param>
/// <param name="KeyPem">Its private key: PKCS #8 for ECDSA, PKCS #1 for RSA.</param>
public sealed record IssuedCertificate(string CertificatePem, string KeyPem)
{
    /// <summary>Combines the certificate and key for use with TLS. The caller owns the result.</summary>
    public X509Certificate2 ToCertificate() => X509Certificate2.CreateFromPem(CertificatePem, KeyPem);
}
