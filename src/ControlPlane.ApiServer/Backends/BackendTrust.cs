using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Backends;

/// <summary>Verifies a backend's certificate against its <c>caBundle</c> and host name.</summary>
internal static class BackendTrust
{
    /// <exception cref="BackendException">The bundle contains no certificate.</exception>
    public static SslClientAuthenticationOptions OptionsOf(BackendAddress backend)
    {
        if (backend.SkipsVerification)
        {
            return new()
            {
                CertificateChainPolicy = Trust.Only([]),
                RemoteCertificateValidationCallback = (_, _, _, _) => true,
            };
        }

        var anchors = backend.CaBundle.Length == 0 ? [] : Parse(backend.CaBundle);
        var policy = anchors.Count == 0 ? Trust.SystemRoots() : Trust.Only(anchors);
        policy.ExtraStore.AddRange(anchors);
        return new()
        {
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = (stream, _, chain, errors) =>
                ProblemOf(((SslStream)stream).TargetHostName, chain, errors, anchors) is { } problem
                    ? throw new AuthenticationException($"tls: failed to verify certificate: x509: {problem}")
                    : true,
        };
    }

    private static X509Certificate2Collection Parse(string bundle)
    {
        const string Problem = "unable to load root certificates: caBundle must be base64 of PEM certificates";
        var anchors = new X509Certificate2Collection();
        try
        {
            anchors.ImportFromPem(Encoding.UTF8.GetString(Convert.FromBase64String(bundle)));
        }
        catch (Exception exception) when (exception is FormatException or CryptographicException)
        {
            throw new BackendException(Problem, exception);
        }

        return anchors.Count > 0 ? anchors : throw new BackendException(Problem);
    }

    private static string? ProblemOf(
        string host, X509Chain? chain, SslPolicyErrors errors, X509Certificate2Collection anchors)
    {
        if (errors == SslPolicyErrors.None) return null;
        if (chain is null || errors.HasFlag(SslPolicyErrors.RemoteCertificateNotAvailable)) return "no certificate";
        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch))
        {
            return $"certificate is not valid for {host}; add that name to its subject alternative names";
        }

        // As in Go, any certificate of the bundle is a trust anchor, although .NET expects a self-signed root.
        const X509ChainStatusFlags NoRoot = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;
        foreach (var element in chain.ChainElements)
        {
            foreach (var status in element.ChainElementStatus)
            {
                if ((status.Status & ~NoRoot) != 0) return status.StatusInformation.Trim();
            }

            var certificate = element.Certificate.RawDataMemory;
            if (anchors.Any(anchor => anchor.RawDataMemory.Span.SequenceEqual(certificate.Span))) return null;
        }

        return "certificate signed by unknown authority; put its CA in caBundle";
    }
}
