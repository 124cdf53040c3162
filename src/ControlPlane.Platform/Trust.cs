using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Platform;

/// <summary>Creates the chain policies with which TLS handshakes validate the remote certificate.</summary>
/// <remarks>
/// Without a policy, a handshake trusts the system roots. It also blocks a thread to download a missing issuer from the
/// certificate's AIA URL, which lets any client stall a server.
/// </remarks>
internal static class Trust
{
    /// <summary>Trusts only these CAs, and makes no network requests.</summary>
    public static X509ChainPolicy Only(X509Certificate2Collection authorities)
    {
        var policy = SystemRoots();
        policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        policy.CustomTrustStore.AddRange(authorities);
        return policy;
    }

    /// <summary>Trusts the system's root CAs, and makes no network requests.</summary>
    public static X509ChainPolicy SystemRoots() =>
        new() { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };
}
