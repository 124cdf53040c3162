using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Client.Http;

/// <summary>The client's side of a handshake. Like kubectl, it downloads nothing that a certificate points to.
/// </summary>
public static class ClientTls
{
    /// <summary>Checks the server and presents a certificate as the configuration says.</summary>
    public static SslClientAuthenticationOptions Of(ClientConfig config)
    {
        var tls = config.SkipsServerVerification ? AcceptingAnyServer() : Trusting(config.CertificateAuthorities);
        tls.TargetHost = config.ServerName;
        if (config.ClientCertificate is { } certificate)
        {
            // The server may not list our CA among those it accepts; the certificate is offered all the same.
            tls.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate();
        }

        return tls;
    }

    /// <summary>For servers outside the cluster, such as registries of images.</summary>
    public static SslClientAuthenticationOptions TrustingMachineRoots() => Trusting([]);

    /// <summary>For a caller that need not know who answers, or finds it out in another way.</summary>
    public static SslClientAuthenticationOptions AcceptingAnyServer()
    {
        var tls = Trusting([]);
        tls.RemoteCertificateValidationCallback = (_, _, _, _) => true;
        return tls;
    }

    private static SslClientAuthenticationOptions Trusting(X509Certificate2Collection authorities)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = authorities.Count > 0 ? X509ChainTrustMode.CustomRootTrust : X509ChainTrustMode.System,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities);
        return new() { CertificateChainPolicy = policy };
    }
}
