using System.Buffers.Text;
using System.Security.Cryptography;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>Derives a token signing key from a random secret of 32 bytes.</summary>
public static class TokenKey
{
    /// <summary>Returns the <c>kid</c> of the key's tokens, as Kubernetes computes it.</summary>
    public static string IdOf(byte[] secret)
    {
        using var key = Of(secret);
        return Base64Url.EncodeToString(SHA256.HashData(key.ExportSubjectPublicKeyInfo()));
    }

    internal static ECDsa Of(byte[] secret)
    {
        // The private scalar must be below the order of P-256, which starts with 32 one-bits. Rejection sampling keeps
        // it uniform.
        while (secret is [0xff, 0xff, 0xff, 0xff, ..]) secret = SHA256.HashData(secret);
        return ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = secret });
    }
}
