using System.Net;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;

namespace ControlPlane.Server.Security;

/// <summary>Decides when a server reissues its own and the administrator's certificate.</summary>
internal static class LeafPolicy
{
    // Long enough for an operator to notice renewal failures in the log.
    private static readonly TimeSpan RenewBefore = TimeSpan.FromDays(30);

    /// <summary>Returns why a certificate must be reissued, or null.</summary>
    public static string? ProblemOf(
        X509Certificate2 leaf, X509Certificate2 authority, RevocationList revoked, DateTimeOffset now)
    {
        if (leaf.Issuer != authority.Subject) return "the CA was rotated";
        if (revoked.Contains(CertificateTrust.IdOf(leaf))) return "it was revoked";

        // Then the clock is wrong or the CA has expired, and a new certificate would help in neither case.
        if (!IsValidAt(authority, now)) return null;
        if (now < leaf.NotBefore) return $"it is not valid until {leaf.NotBefore:yyyy-MM-dd}, so a clock was wrong";
        return now >= leaf.NotAfter - RenewBefore && leaf.NotAfter < authority.NotAfter
            ? $"it expires on {leaf.NotAfter:yyyy-MM-dd}, and today is {now:yyyy-MM-dd}" : null;
    }

    public static bool IsValidAt(X509Certificate2 certificate, DateTimeOffset now) =>
        certificate.NotBefore <= now && now < certificate.NotAfter;

    public static List<string> WithDefaultNames(IEnumerable<string> hosts) =>
        [.. hosts.Where(host => host is not ("0.0.0.0" or "::")), "localhost",
            "127.0.0.1", "::1", ClusterNetwork.ApiAddress, Dns.GetHostName(), "kubernetes", "kubernetes.default",
            "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"];

    public static List<string> HostsOf(X509Certificate2? certificate) =>
        certificate?.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault() is not { } names ? []
            : [.. names.EnumerateDnsNames(), .. names.EnumerateIPAddresses().Select(address => address.ToString())];
}
