using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Tests.IngressProxy;

public sealed class ServedChainTests
{
    // Let's Encrypt's chain has this shape: it ends in a root that hosts trust, cross-signed by an older one.
    [Fact]
    public void A_cross_signed_copy_of_a_root_that_this_host_trusts_is_sent()
    {
        using var store = new X509Store(StoreName.Root, StoreLocation.LocalMachine, OpenFlags.ReadOnly);
        var trusted = store.Certificates.FirstOrDefault(root =>
            root.NotAfter > DateTime.Now.AddDays(2) && root.GetECDsaPublicKey() is not null);
        Assert.SkipWhen(trusted is null, "ca-certificates is not installed");

        // Building a path compares names and key identifiers. Only clients verify the signatures.
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var crossSigned = Issue(trusted.SubjectName, trusted.PublicKey, new("CN=older root"), isAuthority: true);
        using var leaf = Issue(new("CN=shop.test"), new PublicKey(key), trusted.SubjectName, isAuthority: false);
        using var withKey = leaf.CopyWithPrivateKey(key);

        var byDefault = SslStreamCertificateContext.Create(withKey, [crossSigned], offline: true);
        Assert.Empty(byDefault.IntermediateCertificates);
        var context = CertificateContexts.Create(withKey, [crossSigned]);
        Assert.Equal(crossSigned.Thumbprint, Assert.Single(context.IntermediateCertificates).Thumbprint);

        X509Certificate2 Issue(
            X500DistinguishedName subject, PublicKey subjectKey, X500DistinguishedName issuer, bool isAuthority)
        {
            var request = new CertificateRequest(subject, subjectKey, HashAlgorithmName.SHA256);
            request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, true));
            var now = DateTimeOffset.UtcNow;
            var signer = X509SignatureGenerator.CreateForECDsa(key);
            return request.Create(issuer, signer, now.AddDays(-1), now.AddDays(1), [1]);
        }
    }
}
