using System.Formats.Asn1;
using System.Security.Cryptography;
using Org.BouncyCastle.Math.EC.Rfc8032;

namespace ControlPlane.ApiServer.Backends.Certificates;

/// <summary>Verifies the signature of one certificate with the key of another. SHA-1 and MD5 are rejected.</summary>
internal static class CertificateSignature
{
    private const string Ed25519Oid = "1.3.101.112";
    private const string PssOid = "1.2.840.113549.1.1.10";
    private const int RsaBitsMin = 1024;

    private delegate bool Verifier(byte[] publicKey, byte[] signed, byte[] signature);

    public static bool IsSupported(ParsedCertificate certificate) => Read(certificate) is not null;

    public static bool IsValid(ParsedCertificate certificate, ParsedCertificate issuer)
    {
        if (Read(certificate) is not var (verify, signed, signature)) return false;
        try
        {
            return verify(issuer.PublicKey, signed, signature);
        }
        catch (Exception otherKeyType) when (otherKeyType is CryptographicException or PlatformNotSupportedException)
        {
            return false;
        }
    }

    private static (Verifier Verify, byte[] Signed, byte[] Signature)? Read(ParsedCertificate certificate)
    {
        try
        {
            var parts = new AsnReader(certificate.Der, AsnEncodingRules.DER).ReadSequence();
            var signed = parts.ReadEncodedValue().ToArray();
            var verify = VerifierOf(parts.ReadSequence());
            return verify is null ? null : (verify, signed, parts.ReadBitString(out _));
        }
        catch (AsnContentException)
        {
            return null;
        }
    }

    private static Verifier? VerifierOf(AsnReader algorithm) => algorithm.ReadObjectIdentifier() switch
    {
        "1.2.840.113549.1.1.11" => Rsa(HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1),
        "1.2.840.113549.1.1.12" => Rsa(HashAlgorithmName.SHA384, RSASignaturePadding.Pkcs1),
        "1.2.840.113549.1.1.13" => Rsa(HashAlgorithmName.SHA512, RSASignaturePadding.Pkcs1),
        "1.2.840.10045.4.3.2" => Ecdsa(HashAlgorithmName.SHA256),
        "1.2.840.10045.4.3.3" => Ecdsa(HashAlgorithmName.SHA384),
        "1.2.840.10045.4.3.4" => Ecdsa(HashAlgorithmName.SHA512),
        PssOid => Pss(algorithm.ReadSequence()),
        Ed25519Oid => VerifyEd25519,
        _ => null,
    };

    // Only the hash is a choice. The mask must use the same one, and the salt must have its length.
    private static Verifier? Pss(AsnReader parameters) =>
        parameters.ReadSequence(new Asn1Tag(TagClass.ContextSpecific, 0)).ReadSequence().ReadObjectIdentifier() switch
        {
            "2.16.840.1.101.3.4.2.1" => Rsa(HashAlgorithmName.SHA256, RSASignaturePadding.Pss),
            "2.16.840.1.101.3.4.2.2" => Rsa(HashAlgorithmName.SHA384, RSASignaturePadding.Pss),
            "2.16.840.1.101.3.4.2.3" => Rsa(HashAlgorithmName.SHA512, RSASignaturePadding.Pss),
            _ => null,
        };

    private static Verifier Rsa(HashAlgorithmName hash, RSASignaturePadding padding) => (key, signed, signature) =>
    {
        using var rsa = RSA.Create();
        rsa.ImportSubjectPublicKeyInfo(key, out _);
        return rsa.KeySize >= RsaBitsMin && rsa.VerifyData(signed, signature, hash, padding);
    };

    private static Verifier Ecdsa(HashAlgorithmName hash) => (key, signed, signature) =>
    {
        using var ecdsa = ECDsa.Create();
        ecdsa.ImportSubjectPublicKeyInfo(key, out _);
        return ecdsa.VerifyData(signed, signature, hash, DSASignatureFormat.Rfc3279DerSequence);
    };

    private static bool VerifyEd25519(byte[] key, byte[] signed, byte[] signature)
    {
        var info = new AsnReader(key, AsnEncodingRules.BER).ReadSequence();
        if (info.ReadSequence().ReadObjectIdentifier() != Ed25519Oid) return false;
        var point = info.ReadBitString(out _);
        return point.Length == Ed25519.PublicKeySize && signature.Length == Ed25519.SignatureSize
            && Ed25519.Verify(signature, 0, point, 0, signed, 0, signed.Length);
    }
}
