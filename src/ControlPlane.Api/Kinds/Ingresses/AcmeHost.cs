using System.ComponentModel;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>
/// A host that needs a certificate from the ACME CA (ADR 141). The leader and every proxy derive the same hosts.
/// </summary>
/// <param name="Ingresses">Those that serve the host. They are in one namespace.</param>
/// <param name="Problem">Why the host gets no certificate, or null.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AcmeHost(string Name, IReadOnlyList<IngressView> Ingresses, string? Problem)
{
    /// <summary>Annotations of an Ingress.</summary>
    public const string EnabledAnnotation = "controlplane.dev/acme",
        RedirectAnnotation = "controlplane.dev/https-redirect", RenewAnnotation = "controlplane.dev/renew-certificate";

    /// <summary>On a proxy's Lease, the key authorizations that it serves, separated by spaces.</summary>
    public const string ChallengesAnnotation = "controlplane.dev/acme-challenges";

    /// <summary>The key of the host's Secret that holds the key authorization during a challenge.</summary>
    public const string ChallengeKey = "challenge";

    /// <summary>The limit of one namespace. Each host costs every proxy a watch.</summary>
    private const int CountMax = 500;

    private const string SecretPrefix = "controlplane-acme-host.";
    private const int SecretNameLengthMax = 253;
    private const int RequestLengthMax = 256;

    // All hosts of an Ingress share its annotations, so a long value is hashed once for each version of the Ingress.
    private static readonly ConditionalWeakTable<string, string> RequestHashes = [];

    public string Owner => Ingresses[0].Metadata.Namespace!;

    /// <summary>The Secret in <c>kube-system</c> with the host's certificate and order.</summary>
    public string SecretName => SecretNameOf(Name);

    public bool IsRedirected => !IsStandIn && !Ingresses.Any(DeclinesRedirect);

    /// <summary>Whether it stands in for a Secret of cert-manager. Its Ingress decides on the redirect.</summary>
    internal bool IsStandIn { get; private init; }

    /// <summary>Changes when a user requests a renewal. Null if there is no request.</summary>
    public string? RenewalRequest =>
        ValuesOf(RenewAnnotation).Select(Shorten).ToList() is [_, ..] values ? Hash(string.Join('\n', values)) : null;

    public static bool IsSecret(string? @namespace, string name) =>
        @namespace == BuiltInIngress.Namespace && name.StartsWith(SecretPrefix, StringComparison.Ordinal);

    /// <summary>Returns the served hosts that have no Secret in <c>spec.tls</c> and have not opted out.</summary>
    public static List<AcmeHost> Select(IngressClaims claims, IEnumerable<Namespace> namespaces) =>
        Select(claims, namespaces, isMissing: (_, _) => false);

    /// <summary>Also returns the hosts whose Secrets cert-manager should create, and that are all missing.</summary>
    /// <param name="isMissing">Gets a Secret's namespace and name.</param>
    internal static List<AcmeHost> Select(
        IngressClaims claims, IEnumerable<Namespace> namespaces, Func<string?, string, bool> isMissing)
    {
        var domains = namespaces.ToDictionary(one => one.Metadata.Name, one => ListAnnotation.Split(
            one.Metadata.Annotations?.GetValueOrDefault(Namespace.IngressDomainsAnnotation)));
        var uses = from ingress in claims.Admitted
                   let named = ingress.TlsHosts()
                   let covered = IsForCertManager(ingress) ? HostsWithSecret(ingress, isMissing) : named
                   let aliases = claims.WwwAliasesOf(ingress).Select(one => one.Alias)
                   from host in ingress.Hosts.Where(host => claims.Serves(ingress, host)).Concat(aliases)
                   where host != "" && !IsIn(host, "localhost")
                   let patterns = (string[])[host, IngressClaims.WildcardOf(host), ""]
                   group (ingress, HasOwn: covered.Overlaps(patterns), IsNamed: named.Overlaps(patterns)) by host;
        var hosts = new List<AcmeHost>();
        var counts = new Dictionary<string, int>();

        // Stand-ins come last, so that they take no other host's place within the limit.
        foreach (var use in uses.Where(use => !use.Any(one => one.HasOwn)).OrderBy(use => use.Any(one => one.IsNamed)))
        {
            var host = new AcmeHost(use.Key, [.. use.Select(one => one.ingress)], null)
            {
                IsStandIn = use.Any(one => one.IsNamed),
            };
            if (host.ValuesOf(EnabledAnnotation).Contains("false")) continue;
            var count = counts.GetValueOrDefault(host.Owner);
            var problem = ProblemOf(host.Name, domains.GetValueOrDefault(host.Owner) ?? [], count);
            if (problem is null) counts[host.Owner] = count + 1;
            hosts.Add(host with { Problem = problem });
        }

        return hosts;
    }

    internal static string SecretNameOf(string host) =>
        SecretPrefix + (SecretPrefix.Length + host.Length <= SecretNameLengthMax ? host : Hash(host));

    internal static void Validate(ObjectCheck ingress)
    {
        foreach (var key in (string[])[EnabledAnnotation, RedirectAnnotation])
        {
            ingress.Annotation(key, text => text is "true" or "false" ? null : "must be \"true\" or \"false\"");
        }
    }

    public static string Hash(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 16);

    internal static bool IsForCertManager(IngressView ingress) => ingress.Metadata.Annotations is { } annotations
        && (annotations.ContainsKey("cert-manager.io/issuer")
            || annotations.ContainsKey("cert-manager.io/cluster-issuer")
            || annotations.GetValueOrDefault("kubernetes.io/tls-acme") == "true");

    /// <summary>Returns whether an Ingress turns off a default redirect to HTTPS.</summary>
    internal static bool DeclinesRedirect(IngressView ingress) =>
        ((string[])[RedirectAnnotation, IngressPolicy.Nginx + "ssl-redirect"])
        .Any(key => ingress.Metadata.Annotations?.GetValueOrDefault(key) == "false");

    private static HashSet<string> HostsWithSecret(IngressView ingress, Func<string?, string, bool> isMissing) =>
    [
        .. from tls in ingress.Spec.Tls ?? []
           where tls.SecretName is not null && !isMissing(ingress.Metadata.Namespace, tls.SecretName)
           from host in (tls.Hosts ?? []).DefaultIfEmpty("")
           select host,
    ];

    private static string? ProblemOf(string host, string[] domains, int earlierCount)
    {
        if (host.StartsWith('*')) return "HTTP-01 cannot validate a wildcard; list the hosts, or set spec.tls";
        if (domains.Any(domain => domain != "*") && !domains.Any(domain => IsIn(host, domain)))
        {
            return "it is outside the namespace's domains; ask an administrator to add it to the annotation "
                + Namespace.IngressDomainsAnnotation;
        }

        return earlierCount < CountMax ? null : $"a namespace gets {CountMax} certificates; set spec.tls for others";
    }

    private static string Shorten(string request) =>
        request.Length <= RequestLengthMax ? request : RequestHashes.GetValue(request, Hash);

    private static bool IsIn(string host, string domain) =>
        host == domain || host.EndsWith($".{domain}", StringComparison.Ordinal);

    private IEnumerable<string> ValuesOf(string annotation) =>
        Ingresses.Select(one => one.Metadata.Annotations?.GetValueOrDefault(annotation)).OfType<string>();
}
