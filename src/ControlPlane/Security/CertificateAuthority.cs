using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace ControlPlane.Security;

/// <summary>The cluster's own certificate authority: one ECDSA P-256 key that signs servers, users and nodes.</summary>
internal sealed class CertificateAuthority
{
    // Ten years: the CA is replaced by hand; a server renews what it signs.
    private static readonly TimeSpan AuthorityLifetime = TimeSpan.FromDays(3653);
    private static readonly TimeSpan LeafLifetime = TimeSpan.FromDays(365);

    // Clocks of machines differ; a certificate that is "not yet valid" on a slow clock is a bad first impression.
    private static readonly TimeSpan Backdate = TimeSpan.FromHours(1);

    private readonly X509Certificate2 _certificate;

    private CertificateAuthority(X509Certificate2 certificate) => _certificate = certificate;

    /// <summary>The public certificate, PEM.</summary>
    public string CertificatePem => _certificate.ExportCertificatePem();

    /// <summary>The private key, PEM (PKCS #8). Keep it to its owner.</summary>
    public string KeyPem => _certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem();

    /// <summary>SHA-256 of the certificate's DER form, lower-case hex: lets an agent recognise its cluster before it
    /// trusts it.</summary>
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

    /// <summary>A server certificate for these host names and addresses; also usable as a client among the members of
    /// the log.</summary>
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

    /// <summary>A client certificate: common name = user, organization = group, as Kubernetes reads them.</summary>
    public IssuedCertificate IssueClient(string user, string group, DateTimeOffset now) =>
        Issue(SubjectOf(user, group), now, request =>
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.2")], false)));

    /// <summary>As <see cref="IssueClient"/>, with an RSA key as kubeadm issues it: fabric8, the client of Spark, Flink
    /// and Jenkins, cannot read an ECDSA key from a kubeconfig.</summary>
    public IssuedCertificate IssueRsaClient(string user, string group, DateTimeOffset now)
    {
        using var key = RSA.Create(2048);
        return new(SignClient(user, group, new PublicKey(key), now), key.ExportRSAPrivateKeyPem());
    }

    /// <summary>As <see cref="IssueClient"/>, for a key that stays with who asks.</summary>
    /// <returns>The certificate, PEM.</returns>
    public string SignClient(string user, string group, PublicKey key, DateTimeOffset now)
    {
        var request = new CertificateRequest(SubjectOf(user, group), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.2")], false));
        using var certificate = Sign(request, now);
        return certificate.ExportCertificatePem();
    }

    /// <summary>A secret key for one purpose, derived from the CA's private key: the same on every server of the
    /// cluster.</summary>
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

    private X509Certificate2 Sign(CertificateRequest request, DateTimeOffset now)
    {
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, true));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(_certificate, true, false));
        var serial = RandomNumberGenerator.GetBytes(16);
        serial[0] &= 0x7f; // A serial number is a positive integer.
        using var key = _certificate.GetECDsaPrivateKey()!;
        return request.Create(_certificate.SubjectName, X509SignatureGenerator.CreateForECDsa(key),
            now - Backdate, Earlier(now + LeafLifetime, _certificate.NotAfter), serial);
    }

    private static X500DistinguishedName SubjectOf(string user, string group)
    {
        var subject = new X500DistinguishedNameBuilder();
        subject.AddOrganizationName(group);
        subject.AddCommonName(user);
        return subject.Build();
    }

    private static DateTimeOffset Earlier(DateTimeOffset left, DateTimeOffset right) => left < right ? left : right;
}

/// <param name="CertificatePem">The certificate.</param>
/// <param name="KeyPem">Its private key: PKCS #8 for ECDSA, PKCS #1 for RSA.</param>
internal sealed record IssuedCertificate(string CertificatePem, string KeyPem)
{
    /// <summary>Certificate and key in one object, ready for TLS. Owned by the caller.</summary>
    public X509Certificate2 ToCertificate() => X509Certificate2.CreateFromPem(CertificatePem, KeyPem);
}
