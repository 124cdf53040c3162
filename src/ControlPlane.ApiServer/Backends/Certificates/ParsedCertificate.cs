using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.ApiServer.Backends.Certificates;

/// <summary>The fields of an X.509 certificate that verification reads. Immutable.</summary>
internal sealed class ParsedCertificate
{
    private const string ServerAuth = "1.3.6.1.5.5.7.3.1";
    private const string AnyUsage = "2.5.29.37.0";

    private ParsedCertificate(X509Certificate2 certificate)
    {
        Der = certificate.RawData;
        Label = certificate.Subject;
        Subject = certificate.SubjectName.RawData;
        Issuer = certificate.IssuerName.RawData;
        PublicKey = certificate.PublicKey.ExportSubjectPublicKeyInfo();
        NotBefore = certificate.NotBefore.ToUniversalTime();
        NotAfter = certificate.NotAfter.ToUniversalTime();
        IsVersion3 = certificate.Version >= 3;
        foreach (var extension in certificate.Extensions)
        {
            if (!Read(extension) && extension.Critical) UnhandledExtension = extension.Oid?.Value;
        }
    }

    public byte[] Der { get; }

    /// <summary>The subject, for messages.</summary>
    public string Label { get; }

    public byte[] Subject { get; }

    public byte[] Issuer { get; }

    /// <summary>The encoded SubjectPublicKeyInfo.</summary>
    public byte[] PublicKey { get; }

    public DateTimeOffset NotBefore { get; }

    public DateTimeOffset NotAfter { get; }

    /// <summary>Whether it can have extensions.</summary>
    public bool IsVersion3 { get; }

    public bool IsAuthority { get; private set; }

    /// <summary>The most intermediate CAs that may follow it, or null if there is no limit.</summary>
    public int? PathLengthMax { get; private set; }

    /// <summary>False if its key usage excludes signing certificates.</summary>
    public bool AllowsSigning { get; private set; } = true;

    /// <summary>False if its extended key usage excludes TLS servers.</summary>
    public bool AllowsServers { get; private set; } = true;

    /// <summary>The subject alternative names.</summary>
    public GeneralNames Names { get; private set; } = new();

    public NameConstraints? Constraints { get; private set; }

    public PolicyExtensions Policies { get; } = new();

    /// <summary>The OID of a critical extension that verification does not enforce, or null.</summary>
    public string? UnhandledExtension { get; }

    /// <summary>Returns null if the certificate is malformed.</summary>
    public static ParsedCertificate? TryParse(byte[] der)
    {
        try
        {
            using var certificate = X509CertificateLoader.LoadCertificate(der);
            var hasDuplicates = certificate.Extensions.CountBy(one => one.Oid?.Value ?? "").Any(one => one.Value > 1);
            return hasDuplicates ? null : new(certificate);
        }
        catch (Exception malformed) when (malformed is CryptographicException or AsnContentException)
        {
            return null;
        }
    }

    /// <summary>Returns whether both certify the same key for the same subject and names.</summary>
    public bool HasSameIdentity(ParsedCertificate other) => Subject.SequenceEqual(other.Subject)
        && PublicKey.SequenceEqual(other.PublicKey) && Names.Dns.SequenceEqual(other.Names.Dns);

    // Returns false if the extension is not understood in full.
    private bool Read(X509Extension extension)
    {
        var reader = new AsnReader(extension.RawData, AsnEncodingRules.BER);
        switch (extension)
        {
            case X509BasicConstraintsExtension basic:
                IsAuthority = basic.CertificateAuthority;
                if (basic.HasPathLengthConstraint) PathLengthMax = basic.PathLengthConstraint;
                return true;
            case X509KeyUsageExtension { KeyUsages: var usages }:
                AllowsSigning = usages == X509KeyUsageFlags.None || usages.HasFlag(X509KeyUsageFlags.KeyCertSign);
                return true;
            case X509EnhancedKeyUsageExtension { EnhancedKeyUsages: var purposes }:
                AllowsServers = purposes.Count == 0
                    || purposes.Cast<Oid>().Any(purpose => purpose.Value is ServerAuth or AnyUsage);
                return true;
            case { Oid.Value: "2.5.29.17" }:
                Names = GeneralNames.Read(reader.ReadSequence());
                return true;
            case { Oid.Value: "2.5.29.30" }:
                Constraints = new(reader.ReadSequence());
                return Constraints.IsUnderstood;
            case { Oid.Value: "2.5.29.31" }:
                // CRL distribution points. Revocation is not checked.
                return true;
            default:
                return Policies.Read(extension.Oid?.Value, reader);
        }
    }
}
