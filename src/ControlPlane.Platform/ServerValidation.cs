using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Platform;

/// <summary>
/// Callbacks that validate a server's certificate. They throw instead of returning false, because the handshake's own
/// exception would not name the cause.
/// </summary>
internal static class ServerValidation
{
    public static bool RequireNoErrors(object sender, X509Certificate? peer, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors == SslPolicyErrors.None) return true;
        var cause = errors == SslPolicyErrors.RemoteCertificateChainErrors && chain is not null
            ? $"errors in the certificate chain: {string.Join(", ", chain.ChainStatus.Select(fault => fault.Status))}"
            : $"{errors}";
        throw new AuthenticationException($"The remote certificate is invalid because of {cause}");
    }

    /// <summary>
    /// Also accepts a server that omits an intermediate certificate, and downloads that from the URL in the server's
    /// certificate. The server chooses that URL, so use this only for one that an administrator has configured.
    /// </summary>
    public static bool DownloadMissingIssuers(
        object sender, X509Certificate? peer, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors != SslPolicyErrors.RemoteCertificateChainErrors || peer is not X509Certificate2 certificate
            || chain is null)
        {
            return RequireNoErrors(sender, peer, chain, errors);
        }

        using var completed = new X509Chain { ChainPolicy = chain.ChainPolicy.Clone() };
        completed.ChainPolicy.DisableCertificateDownloads = false;
        return completed.Build(certificate) || RequireNoErrors(sender, peer, completed, errors);
    }
}
