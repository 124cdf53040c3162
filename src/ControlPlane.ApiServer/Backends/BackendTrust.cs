using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.ApiServer.Backends.Certificates;

namespace ControlPlane.ApiServer.Backends;

/// <summary>Verifies a backend's certificate against its <c>caBundle</c> and host name, as Go does (ADR 176).</summary>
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

        var anchors = backend.CaBundle.Length == 0 ? null : Parse(backend.CaBundle);
        return new()
        {
            CertificateChainPolicy = anchors is null ? Trust.SystemRoots() : Trust.Only([]),
            RemoteCertificateValidationCallback = (stream, leaf, chain, errors) =>
                ProblemOf(((SslStream)stream).TargetHostName, leaf, chain, errors, anchors) is { } problem
                    ? throw new AuthenticationException($"tls: failed to verify certificate: x509: {problem}")
                    : true,
        };
    }

    // Blocks that are not certificates are skipped.
    private static List<ParsedCertificate> Parse(string bundle)
    {
        var bytes = new byte[bundle.Length];
        var isBase64 = Convert.TryFromBase64String(bundle, bytes, out var length);
        var rest = Encoding.UTF8.GetString(bytes, 0, isBase64 ? length : 0).AsSpan();
        var anchors = new List<ParsedCertificate>();
        while (PemEncoding.TryFind(rest, out var block))
        {
            if (rest[block.Label] is "CERTIFICATE"
                && ParsedCertificate.TryParse(Convert.FromBase64String($"{rest[block.Base64Data]}")) is { } anchor)
            {
                anchors.Add(anchor);
            }

            rest = rest[block.Location.End..];
        }

        return anchors.Count > 0 ? anchors : throw new BackendException(
            "unable to load root certificates: caBundle must be base64 of PEM certificates");
    }

    // Null anchors stand for the system's roots, whose chain the handshake has verified.
    private static string? ProblemOf(string host, X509Certificate? presented, X509Chain? chain,
        SslPolicyErrors errors, List<ParsedCertificate>? anchors)
    {
        if (presented is null || chain is null) return "no certificate";
        if (ParsedCertificate.TryParse(presented.GetRawCertData()) is not { } leaf) return "malformed certificate";
        if (!leaf.Names.Covers(host))
        {
            return $"certificate is not valid for {host}; add that name to its subject alternative names";
        }

        if (anchors is null)
        {
            if (!errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors)) return null;
            // OpenSSL takes a leaf with the subject of its unknown CA for self-signed, and blames its signature.
            const X509ChainStatusFlags NoRoot = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;
            var hasRoot = chain.ChainStatus.All(status => (status.Status & NoRoot) == 0);
            if (hasRoot && chain.ChainStatus is [var first, ..]) return first.StatusInformation.Trim();
            return "certificate signed by unknown authority: caBundle is empty, so only the system's CAs are trusted; "
                + "put the certificate's CA in caBundle";
        }

        // The handshake adds the certificates that the peer sent to the extra store.
        var intermediates = chain.ChainPolicy.ExtraStore.Select(sent => ParsedCertificate.TryParse(sent.RawData))
            .OfType<ParsedCertificate>().ToList();
        return new ChainVerifier(anchors, intermediates, TimeProvider.System.GetUtcNow()).ProblemOf(leaf);
    }
}
