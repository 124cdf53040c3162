using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Replica;

/// <summary>Makes the policy by which a handshake checks the certificate of the other side.</summary>
/// <remarks>A handshake without a policy trusts the machine's roots. It also downloads a missing issuer from the
/// address that the certificate names, and blocks a thread meanwhile: any stranger could stop a server that way.
/// </remarks>
public static class Trust
{
    /// <summary>Trusts these authorities and no others, and asks no network.</summary>
    public static X509ChainPolicy Only(X509Certificate2Collection authorities)
    {
        var policy = MachineRoots();
        policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        policy.CustomTrustStore.AddRange(authorities);
        return policy;
    }

    /// <summary>Trusts the authorities that this machine trusts, and asks no network.</summary>
    public static X509ChainPolicy MachineRoots() =>
        new() { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };
}
