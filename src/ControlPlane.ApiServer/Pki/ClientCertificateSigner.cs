using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Pki;

/// <summary>The signer <c>kubernetes.io/kube-apiserver-client</c>.</summary>
/// <remarks>
/// The CA also guards the peer port, which requires the serverAuth usage, and the etcd port, which requires
/// <c>system:masters</c>. A certificate therefore takes only its key, user and groups from the request.
/// </remarks>
public sealed class ClientCertificateSigner(CertificateAuthority authority, TimeProvider time)
{
    public const string Name = "kubernetes.io/kube-apiserver-client";

    // These groups have built-in permissions, which no administrator could take away from the certificate.
    private static readonly string[] ReservedGroups = [Caller.Masters, Caller.Nodes, Caller.Joining];
    private static readonly string[] AllowedUsages = ["client auth", "digital signature", "key encipherment"];

    /// <param name="lifetime">Limited to one year, which is also the default.</param>
    /// <returns>The certificate in PEM.</returns>
    /// <exception cref="FormatException">The request is rejected. The message gives the reason.</exception>
    public string Sign(string requestPem, IReadOnlyList<string> usages, TimeSpan? lifetime)
    {
        if (!usages.Contains(AllowedUsages[0]) || usages.Except(AllowedUsages).Any())
        {
            throw new FormatException("spec.usages must include \"client auth\", and may only add"
                + " \"digital signature\" and \"key encipherment\"");
        }

        var request = Parse(requestPem);
        var subject = CertificateSubject.Of(request.SubjectName);
        if (subject.Groups.Append(subject.User).Any(name => name.Length == 0 || name.Any(char.IsControl)))
        {
            throw new FormatException("the subject needs a CN, and its CN and O values must be printable");
        }

        if (subject.Groups.Intersect(ReservedGroups).FirstOrDefault() is { } group)
        {
            throw new FormatException($"the group {group} is reserved; remove it from the subject and bind a role");
        }

        if (subject.User == Caller.Server.Name || subject.User.StartsWith("system:node:", StringComparison.Ordinal))
        {
            throw new FormatException($"the user {subject.User} is reserved; agents join with a join token");
        }

        using var rsa = request.PublicKey.GetRSAPublicKey();
        using var ecdsa = request.PublicKey.GetECDsaPublicKey();
        if (rsa is not { KeySize: >= 2048 } && ecdsa is not { KeySize: >= 256 })
        {
            throw new FormatException("the key must be RSA with at least 2048 bits, or ECDSA with at least 256");
        }

        return authority.SignClient(subject.ToName(), request.PublicKey, time.GetUtcNow(), lifetime);
    }

    /// <summary>Parses a PKCS #10 request. Verifies its signature, which proves possession of the key.</summary>
    /// <exception cref="FormatException">The request is invalid.</exception>
    internal static CertificateRequest Parse(string pem)
    {
        try
        {
            return CertificateRequest.LoadSigningRequestPem(pem, HashAlgorithmName.SHA256);
        }
        catch (Exception broken) when (broken is CryptographicException or ArgumentException or NotSupportedException)
        {
            throw new FormatException($"not a PEM certificate request: {broken.Message}", broken);
        }
    }
}
