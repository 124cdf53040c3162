using System.ComponentModel;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>
/// Decides which namespace serves each host, and which Ingresses fit their namespace's budget (ADR 131). The controller
/// and every proxy compute it from the same objects. Immutable.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class IngressClaims
{
    /// <summary>A namespace's budget of Ingresses, rules, paths, TLS entries and TLS hosts together.</summary>
    public const int SizeMax = 5000;

    /// <summary>A namespace's budget of TLS and password Secrets, each of which costs every proxy a watch.</summary>
    public const int SecretsMax = 500;

    private readonly Dictionary<string, string?> _owners = [];
    private readonly Dictionary<string, HashSet<string?>> _assignees = [];
    private readonly HashSet<(string?, string)> _overBudget = [];

    private IngressClaims(List<IngressView> served, IEnumerable<Namespace> namespaces, IEnumerable<Lease> records)
    {
        foreach (var one in namespaces)
        {
            var domains = one.Metadata.Annotations?.GetValueOrDefault(Namespace.IngressDomainsAnnotation);
            foreach (var domain in ListAnnotation.Split(domains)) Add(_assignees, domain, one.Metadata.Name);
        }

        HashSet<(string?, string)> recorded = [.. records.SelectMany(lease => ClaimRecord.EntriesOf(lease).Split(' '),
            (lease, entry) => (ClaimRecord.NamespaceOf(lease), entry))];
        bool WasServing(IngressView ingress, string claim) =>
            recorded.Contains((ingress.Metadata.Namespace, ClaimRecord.Entry(claim)));

        // The sorts are stable, so age decides among equals.
        foreach (var ofNamespace in served.GroupBy(ingress => ingress.Metadata.Namespace))
        {
            ApplyBudget(ofNamespace.OrderBy(one =>
            {
                if (WasServing(one, SizeClaimOf(one))) return 0;
                return WasServing(one, UidClaimOf(one)) ? 1 : 2;
            }));
        }

        Admitted = [.. served.Where(ingress => !IsOverBudget(ingress))];
        OverBudget = [.. served.Where(IsOverBudget)];

        // An Ingress that outgrows the budget keeps its hosts, or a waiting namespace would get their requests for
        // good. The bound keeps the record within the size of an annotation.
        var kept = OverBudget.GroupBy(one => one.Metadata.Namespace).SelectMany(ingresses => ingresses
            .SelectMany(HostsOf).Where(one => WasServing(one.Ingress, one.Host)).Take(SizeMax));
        AssignHosts(from one in Admitted.SelectMany(HostsOf).Concat(kept)
                    where IsAvailableTo(one.Ingress.Metadata.Namespace, one.Host)
                    orderby !WasServing(one.Ingress, one.Host)
                    select (one.Ingress.Metadata.Namespace, one.Host));

        static IEnumerable<(IngressView Ingress, string Host)> HostsOf(IngressView ingress) =>
            ingress.Hosts.Select(host => (ingress, host));
    }

    /// <summary>The Ingresses that fit their budget, oldest first.</summary>
    public IReadOnlyList<IngressView> Admitted { get; }

    /// <summary>The namespace of each host, including those that an Ingress beyond its budget keeps.</summary>
    public IReadOnlyDictionary<string, string?> Owners => _owners;

    internal IReadOnlyList<IngressView> OverBudget { get; }

    /// <summary>The claims of a cluster without Ingresses.</summary>
    public static IngressClaims None { get; } = Of([], [], []);

    /// <param name="served">The result of <c>BuiltInIngress.Select</c>.</param>
    /// <param name="records">Leases of <c>kube-system</c>, among them the last <see cref="Records"/>.</param>
    public static IngressClaims Of(
        List<IngressView> served, IEnumerable<Namespace> namespaces, IEnumerable<Lease> records) =>
        new(served, namespaces, records);

    /// <summary>Returns the wildcard that matches a name, which covers one label, or "" if there is none.</summary>
    public static string WildcardOf(string name) => name.IndexOf('.') is > 0 and var dot ? $"*{name[dot..]}" : "";

    public bool IsOverBudget(IngressView ingress) =>
        _overBudget.Contains((ingress.Metadata.Namespace, ingress.Metadata.Name));

    public bool Serves(IngressView ingress, string host) =>
        !IsOverBudget(ingress) && _owners.TryGetValue(host, out var owner) && owner == ingress.Metadata.Namespace;

    /// <summary>Returns false if the host's most specific assigned domain belongs only to other namespaces.</summary>
    /// <param name="host">A name in lower case, a wildcard, or "" for rules without a host.</param>
    public bool IsAvailableTo(string? @namespace, string host)
    {
        if (_assignees.Count == 0) return true;
        var domains = _assignees.GetAlternateLookup<ReadOnlySpan<char>>();

        // A request's host can be much longer than a DNS name.
        const int NameLengthMax = 253;
        for (var rest = host == "" ? "*" : host.AsSpan(); ; rest = rest[(rest.IndexOf('.') + 1)..])
        {
            if (rest.Length <= NameLengthMax && domains.TryGetValue(rest, out var assignees))
            {
                return assignees.Contains(@namespace);
            }

            if (!rest.Contains('.')) return true;
        }
    }

    /// <summary>Returns the Leases that record this outcome.</summary>
    public IEnumerable<Lease> Records() => Admitted
        .SelectMany(one => new[] { UidClaimOf(one), SizeClaimOf(one) }, (one, claim) => (one.Metadata.Namespace, claim))
        .Concat(_owners.Select(owner => (Namespace: owner.Value, claim: owner.Key)))
        .GroupBy(one => one.Namespace!, one => one.claim, ClaimRecord.For);

    internal IngressPolicy PolicyOf(IngressView ingress) => IngressPolicy.Of(ingress, host => Serves(ingress, host));

    /// <summary>Returns the redirects and rewrites that apply, or null. The class <c>nginx</c> has a default.</summary>
    internal RoutingRules? RoutingOf(IngressView ingress)
    {
        var rules = PolicyOf(ingress).Routing;
        var hasDefault = ingress.ClassName == BuiltInIngress.NginxClassName;
        if (!hasDefault || rules?.HttpsHosts is not null || AcmeHost.DeclinesRedirect(ingress)) return rules;

        // The certificate of an entry without hosts may not cover those of the rules.
        var hosts = ingress.TlsHosts();
        hosts.Remove("");
        return hosts.Count == 0 ? rules : (rules ?? new RoutingRules()) with { HttpsHosts = hosts };
    }

    /// <summary>Returns the names of <c>from-to-www-redirect</c>. They never take a name from an Ingress.</summary>
    internal IEnumerable<(string Alias, string Host)> WwwAliasesOf(IngressView ingress)
    {
        const string Www = "www.";
        if (IngressPolicy.Of(ingress).Routing is not { RedirectsWww: true }) return [];
        var @namespace = ingress.Metadata.Namespace;
        return from host in ingress.Hosts
               where Serves(ingress, host) && !host.StartsWith(Www + Www, StringComparison.Ordinal)
               let alias = host.StartsWith(Www, StringComparison.Ordinal) ? host[Www.Length..] : Www + host
               where ObjectNames.Dns1123SubdomainProblem(alias) is null && IsAvailableTo(@namespace, alias)
               where !_owners.ContainsKey(alias)
               where _owners.GetValueOrDefault(WildcardOf(alias), @namespace) == @namespace
               select (alias, host);
    }

    private static int SizeOf(IngressView ingress) => 1
        + (ingress.Spec.Rules?.Sum(rule => 1 + (rule.Http?.Paths?.Count ?? 0)) ?? 0)
        + (ingress.Spec.Tls?.Sum(tls => 1 + (tls.Hosts?.Count ?? 0)) ?? 0);

    // No host contains a slash.
    private static string UidClaimOf(IngressView ingress) => $"{ingress.Metadata.Uid}/";

    private static string SizeClaimOf(IngressView ingress) =>
        $"{ingress.Metadata.Uid}/{SizeOf(ingress)}/{string.Join('/', IngressPolicy.SecretsOf(ingress))}";

    private static void Add(Dictionary<string, HashSet<string?>> sets, string key, string? @namespace)
    {
        if (!sets.TryGetValue(key, out var set)) sets[key] = set = [];
        set.Add(@namespace);
    }

    private void ApplyBudget(IEnumerable<IngressView> byPrecedence)
    {
        var used = 0;
        var secrets = new HashSet<string>();
        foreach (var ingress in byPrecedence)
        {
            var size = SizeOf(ingress);
            var added = IngressPolicy.SecretsOf(ingress).Where(name => !secrets.Contains(name)).ToHashSet();
            if (used + size > SizeMax || secrets.Count + added.Count > SecretsMax)
            {
                _overBudget.Add((ingress.Metadata.Namespace, ingress.Metadata.Name));
                continue;
            }

            used += size;
            secrets.UnionWith(added);
        }
    }

    // A wildcard and a name that it matches exclude each other, unless the name is assigned away from the wildcard.
    private void AssignHosts(IEnumerable<(string? Namespace, string Host)> byPrecedence)
    {
        var namesByWildcard = new Dictionary<string, List<string>>();
        var seen = new HashSet<(string?, string)>();
        foreach (var (@namespace, host) in byPrecedence)
        {
            if (_owners.ContainsKey(host) || !seen.Add((@namespace, host))) continue;
            var wildcard = WildcardOf(host);
            if (wildcard == host)
            {
                var names = namesByWildcard.GetValueOrDefault(wildcard) ?? [];
                if (names.Exists(name => _owners[name] != @namespace && IsAvailableTo(@namespace, name))) continue;
            }
            else if (wildcard != "")
            {
                if (_owners.TryGetValue(wildcard, out var other) && other != @namespace && IsAvailableTo(other, host))
                {
                    continue;
                }

                if (!namesByWildcard.TryGetValue(wildcard, out var names)) namesByWildcard[wildcard] = names = [];
                names.Add(host);
            }

            _owners[host] = @namespace;
        }
    }
}
