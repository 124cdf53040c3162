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
    private const string ServerUsage = "1.3.6.1.5.5.7.3.1", ClientUsage = "1.3.6.1.5.5.7.3.2";

    // Ten years, because an operator starts each rotation. Servers renew leaf certificates automatically.
    private static readonly TimeSpan AuthorityLifetime = TimeSpan.FromDays(3653);
    private static readonly TimeSpan LeafLifetime = TimeSpan.FromDays(365);

    // Tolerates clock skew, so that a new certificate is not rejected as "not yet valid". A hardware clock in local
    // time is up to 14 hours ahead.
    private static readonly TimeSpan Backdate = TimeSpan.FromDays(1);

    // Clients renew at a fraction of the validity, so a short-lived certificate must not be half over when issued.
    private static readonly TimeSpan ShortBackdate = TimeSpan.FromMinutes(5);

    // The CA and the certificates in pki/ are valid from a fixed date, so that a clock that was ahead does no harm.
    private static readonly DateTimeOffset ValidFrom = new(2020, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly X509Certificate2 _certificate;

    private CertificateAuthority(X509Certificate2 certificate)
    {
        _certificate = certificate;
        Certificate = X509CertificateLoader.LoadCertificate(certificate.RawData);
    }

    /// <summary>The CA certificate without its key. Shared, so do not dispose it.</summary>
    public X509Certificate2 Certificate { get; }

    /// <summary>The <see cref="RevocationList.Epoch"/> of the certificates that are issued from now on.</summary>
    public uint Epoch { get; set; }

    /// <summary>The CA certificate in PEM.</summary>
    public string CertificatePem => _certificate.ExportCertificatePem();

    /// <summary>The private key in PKCS #8 PEM. Must be readable only by its owner.</summary>
    public string KeyPem => _certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem();

    /// <summary>
    /// The SHA-256 of the DER certificate in lowercase hex. Lets an agent verify the cluster before trusting it.
    /// </summary>
    public string Fingerprint => Convert.ToHexStringLower(SHA256.HashData(_certificate.RawData));

    public static CertificateAuthority Create(DateTimeOffset now) => Create("CN=controlplane-ca", now);

    /// <summary>Creates a CA with another name and key.</summary>
    /// <returns>The new CA, and its certificate as signed by this one, in PEM.</returns>
    public (CertificateAuthority Successor, string CrossCertificate) CreateSuccessor(DateTimeOffset now)
    {
        var next = Create($"CN=controlplane-ca-{RandomNumberGenerator.GetHexString(8, lowercase: true)}", now);
        var request = new CertificateRequest(
            next.Certificate.SubjectName, next.Certificate.PublicKey, HashAlgorithmName.SHA256);
        foreach (var extension in next.Certificate.Extensions) request.CertificateExtensions.Add(extension);
        return (next, Sign(request, _certificate.NotBefore, _certificate.NotAfter));
    }

    public static CertificateAuthority Load(string certificatePem, string keyPem) =>
        new(X509Certificate2.CreateFromPem(certificatePem, keyPem));

    /// <summary>Issues a server certificate for the given host names and addresses.</summary>
    public IssuedCertificate IssueServer(string commonName, IEnumerable<string> hosts, DateTimeOffset now)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (var host in hosts.Distinct(StringComparer.OrdinalIgnoreCase))
        {
            if (IPAddress.TryParse(host, out var address)) names.AddIpAddress(address);
            else names.AddDnsName(host);
        }

        return IssueServer(commonName, now + LeafLifetime, names.Build());
    }

    /// <summary>Issues a certificate for mutual TLS between Raft peers. It is valid for as long as the CA.</summary>
    public IssuedCertificate IssuePeer(string commonName) => IssueServer(commonName, _certificate.NotAfter, null);

    /// <summary>
    /// Issues a client certificate. As in Kubernetes, the common name is the user and the organization is the group.
    /// </summary>
    public IssuedCertificate IssueClient(string user, string group, DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new(SignClient(user, group, new PublicKey(key), now), key.ExportPkcs8PrivateKeyPem());
    }

    /// <summary>
    /// Like <see cref="IssueClient"/>, but with an RSA key, as kubeadm issues it. fabric8, the client used by Spark,
    /// Flink and Jenkins, cannot read an ECDSA key from a kubeconfig.
    /// </summary>
    public IssuedCertificate IssueRsaClient(string user, string group, DateTimeOffset now)
    {
        using var key = RSA.Create(2048);
        var request = LeafRequest(SubjectOf(user, group), new PublicKey(key), [new(ClientUsage)]);
        return new(Sign(request, _certificate.NotBefore, now + LeafLifetime), key.ExportRSAPrivateKeyPem());
    }

    /// <summary>
    /// Like <see cref="IssueClient"/>, but for a public key whose private key stays with the requester.
    /// </summary>
    /// <returns>The certificate in PEM.</returns>
    public string SignClient(string user, string group, PublicKey key, DateTimeOffset now) =>
        SignClient(SubjectOf(user, group), key, now, null);

    /// <param name="lifetime">Limited to one year, which is also the default.</param>
    internal string SignClient(X500DistinguishedName subject, PublicKey key, DateTimeOffset now, TimeSpan? lifetime) =>
        Sign(LeafRequest(subject, key, [new(ClientUsage)]), now - (lifetime is null ? Backdate : ShortBackdate),
            now + (lifetime < LeafLifetime ? lifetime.Value : LeafLifetime));

    /// <summary>
    /// Derives a purpose-specific secret key from the CA's private key with HKDF. It is the same on every server.
    /// </summary>
    public byte[] DeriveKey(string purpose)
    {
        using var key = _certificate.GetECDsaPrivateKey()!;
        return HKDF.DeriveKey(
            HashAlgorithmName.SHA256, key.ExportParameters(true).D!, 32, info: Encoding.UTF8.GetBytes(purpose));
    }

    private static CertificateAuthority Create(string name, DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(name, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(
            X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign | X509KeyUsageFlags.DigitalSignature, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        // A host without a real-time clock starts in 1970.
        var start = now > ValidFrom ? now : ValidFrom;
        return new(request.CreateSelfSigned(Earlier(now - Backdate, ValidFrom), start + AuthorityLifetime));
    }

    private static CertificateRequest LeafRequest(X500DistinguishedName subject, PublicKey key, OidCollection usages)
    {
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(usages, false));
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, true));
        return request;
    }

    private IssuedCertificate IssueServer(string commonName, DateTimeOffset end, X509Extension? names)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = LeafRequest(new($"CN={commonName}"), new PublicKey(key), [new(ServerUsage), new(ClientUsage)]);
        if (names is not null) request.CertificateExtensions.Add(names);
        return new(Sign(request, _certificate.NotBefore, end), key.ExportPkcs8PrivateKeyPem());
    }

    /// <returns>The certificate in PEM.</returns>
    private string Sign(CertificateRequest request, DateTimeOffset start, DateTimeOffset end)
    {
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(_certificate, true, false));
        end = Earlier(end, _certificate.NotAfter);
        using var key = _certificate.GetECDsaPrivateKey()!;
        using var certificate = request.Create(_certificate.SubjectName, X509SignatureGenerator.CreateForECDsa(key),
            Earlier(start, end), end, RevocationList.NewSerial(Epoch));
        return certificate.ExportCertificatePem();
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
