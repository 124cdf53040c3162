using System.Collections.Immutable;

namespace ControlPlane.ApiServer.Backends.Certificates;

/// <summary>
/// Searches for a valid chain from a server's certificate to a trust anchor, by the rules of Go's
/// <c>crypto/x509</c>: every certificate with the issuer's name is a candidate, and its key decides. For one use.
/// </summary>
/// <param name="anchors">Any certificate can be one, self-signed or not.</param>
/// <param name="intermediates">The untrusted certificates that the server sent.</param>
internal sealed class ChainVerifier(
    IReadOnlyList<ParsedCertificate> anchors, IReadOnlyList<ParsedCertificate> intermediates, DateTimeOffset now)
{
    public const string UnknownAuthority = "certificate signed by unknown authority; put its CA in caBundle";

    // Bounds the work that a peer can cause with certificates that sign each other.
    private const int SignatureChecksMax = 100;

    private int _signatureChecks;

    // Why the first issuer whose key matched was rejected.
    private string? _rejection;

    /// <summary>Returns why the certificate is not trusted, or null if it is. Its names are not checked.</summary>
    public string? ProblemOf(ParsedCertificate leaf)
    {
        if (OwnProblemOf(leaf) is { } problem) return problem;
        if (anchors.Any(anchor => anchor.Der.SequenceEqual(leaf.Der))) return null;
        if (!CertificateSignature.IsSupported(leaf))
        {
            return "certificate has an insecure or unknown signature algorithm; sign it with SHA-256";
        }

        return ReachesAnchor([leaf]) ? null : _rejection ?? UnknownAuthority;
    }

    private bool ReachesAnchor(ImmutableList<ParsedCertificate> chain) =>
        anchors.Any(anchor => Extends(chain, anchor, isAnchor: true) && HasValidPolicy(chain.Add(anchor)))
        || intermediates.Any(issuer => Extends(chain, issuer, isAnchor: false) && ReachesAnchor(chain.Add(issuer)));

    private bool Extends(ImmutableList<ParsedCertificate> chain, ParsedCertificate issuer, bool isAnchor)
    {
        var child = chain[^1];
        if (!child.Issuer.SequenceEqual(issuer.Subject) || chain.Any(issuer.HasSameIdentity)) return false;
        if (++_signatureChecks > SignatureChecksMax || !CertificateSignature.IsValid(child, issuer)) return false;
        var problem = OwnProblemOf(issuer) ?? IssuerProblemOf(chain, issuer, isAnchor);
        if (problem is not null) _rejection ??= $"issuer \"{issuer.Label}\": {problem}";
        return problem is null;
    }

    private bool HasValidPolicy(ImmutableList<ParsedCertificate> chain)
    {
        if (PolicyExtensions.AreSatisfied(chain)) return true;
        _rejection ??= "a CA requires an explicit certificate policy, and the chain has none in common";
        return false;
    }

    private string? OwnProblemOf(ParsedCertificate certificate)
    {
        if (certificate.UnhandledExtension is { } oid) return $"unhandled critical extension {oid}; remove it";
        if (now < certificate.NotBefore || now > certificate.NotAfter)
        {
            return "certificate has expired or is not yet valid: it is valid from "
                + $"{Timestamps.Format(certificate.NotBefore)} to {Timestamps.Format(certificate.NotAfter)}; renew it";
        }

        return certificate.AllowsServers ? null
            : "certificate specifies an incompatible key usage; add serverAuth to its extended key usage";
    }

    private static string? IssuerProblemOf(
        ImmutableList<ParsedCertificate> chain, ParsedCertificate issuer, bool isAnchor)
    {
        // A version 1 certificate cannot state that it is a CA, so being in the bundle makes it one.
        var isAuthority = issuer.IsAuthority || (isAnchor && !issuer.IsVersion3);
        if (!isAuthority || !issuer.AllowsSigning)
        {
            return "certificate is not authorized to sign other certificates; it needs CA:TRUE and keyCertSign";
        }

        if (chain.Count - 1 > issuer.PathLengthMax) return "too many intermediates for path length constraint";
        return issuer.Constraints is { } constraints && !chain.All(below => constraints.Allows(below.Names))
            ? "certificate is not authorized to sign for this name; check its name constraints"
            : null;
    }
}
