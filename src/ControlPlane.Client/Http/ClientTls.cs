using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Client.Http;

/// <summary>
/// Builds TLS client options. Like kubectl, they never download intermediate certificates or revocation lists.
/// </summary>
public static class ClientTls
{
    /// <summary>
    /// Returns options that verify the server and present a client certificate according to the configuration.
    /// </summary>
    public static SslClientAuthenticationOptions Of(ClientConfig config)
    {
        var tls = config.SkipsServerVerification ? AcceptingAnyServer() : Trusting(config.CurrentAuthorities);
        tls.TargetHost = config.ServerName;
        if (config is { ClientCertificate: not null, ClientCertificateContext: { } context })
        {
            tls.ClientCertificateContext = context();
        }
        else if (config.ClientCertificate is { } certificate)
        {
            // Offer the certificate even if the server does not list its CA as acceptable.
            tls.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate();
        }

        return tls;
    }

    /// <summary>
    /// Returns options that trust the system's root CAs, for external servers such as image registries.
    /// </summary>
    public static SslClientAuthenticationOptions TrustingSystemRoots() => Trusting([]);

    /// <summary>
    /// Returns options that skip server verification, for callers that do not need it or verify the server another way.
    /// </summary>
    public static SslClientAuthenticationOptions AcceptingAnyServer()
    {
        var tls = Trusting([]);

        // The result is ignored, so the system's roots need not be read.
        tls.CertificateChainPolicy!.TrustMode = X509ChainTrustMode.CustomRootTrust;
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
