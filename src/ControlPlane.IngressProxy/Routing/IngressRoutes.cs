using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.IngressProxy.Upstreams;

namespace ControlPlane.IngressProxy.Routing;

/// <summary>
/// An immutable routing table from hosts and paths to endpoints, and from server names to Secrets. Building it is
/// linear in the size of the Ingresses, and a lookup only in the protected paths and patterns of its host.
/// </summary>
internal sealed class IngressRoutes
{
    private readonly Dictionary<string, VirtualHost> _hosts = [];
    private readonly Dictionary<(string?, IngressServiceBackend?), Lazy<Upstream>> _upstreams = [];
    private readonly Dictionary<(string?, string), Service> _services;
    private readonly ILookup<(string?, string?), EndpointSlice> _slices;
    private readonly HashSet<(string?, string?)> _protectedServices = [];
    private readonly Dictionary<RouteKey, CanaryRoute> _canaries = [];
    private readonly IngressClaims _claims;

    public IngressRoutes(IngressClaims claims, IEnumerable<Service> services, IEnumerable<EndpointSlice> slices)
    {
        _claims = claims;
        _services = services.ToDictionary(service => (service.Metadata.Namespace, service.Metadata.Name));
        _slices = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        foreach (var (name, owner) in claims.Owners) _hosts[name] = new(owner);
        foreach (var ingress in claims.Admitted) AddCanaries(ingress);
        foreach (var ingress in claims.Admitted) AddRoutes(ingress);

        // The paths of an Ingress that is not served would otherwise fall to an open route.
        foreach (var ingress in claims.Admitted.Concat(claims.OverBudget)) Protect(ingress);
        Secrets = [.. claims.Admitted.SelectMany(
            IngressPolicy.SecretsOf, (one, name) => new ObjectName(one.Metadata.Namespace, name))];
    }

    /// <summary>The TLS and password Secrets that the Ingresses name.</summary>
    public HashSet<ObjectName> Secrets { get; }

    public static string Canonical(string name) => name.TrimEnd('.').ToLowerInvariant();

    /// <inheritdoc cref="VirtualHost.Match"/>
    public RouteMatch Match(string hostName, string target) => Find(Canonical(hostName))?.Match(target) ?? default;

    /// <summary>Returns the endpoints of a backend, or none if no Ingress names it.</summary>
    public Upstream UpstreamOf(string? @namespace, IngressServiceBackend? backend) =>
        _upstreams.GetValueOrDefault((@namespace, backend))?.Value ?? Upstream.Empty;

    /// <summary>Returns the endpoints of an <c>auth-url</c>, which are always those of the namespace.</summary>
    public Upstream AuthServiceOf(string? @namespace, ForwardAuthRule rule, string requestHost)
    {
        if (rule.Service is not null) return UpstreamOf(@namespace, rule.Service);

        // Without the service's own Ingress, the URL leads to the protected app, whose 200 must not admit anyone.
        var route = Match(rule.Host ?? requestHost, rule.Target).Route;
        if (route is null || route.Namespace != @namespace) return Upstream.Empty;
        var isDirect = route is { Access: null, Routing: null or { RewriteTarget: null } }
            && (route.Precedence > 0 || (rule.IsLoginHost && !_protectedServices.Contains(ServiceOf(route))));
        return isDirect ? route.Upstream.Value : Upstream.Empty;
    }

    /// <summary>Returns the Secrets for an SNI name, best first. Only the Ingresses that serve it are used.</summary>
    public IEnumerable<ObjectName> SecretsFor(string serverName)
    {
        var name = Canonical(serverName);
        return from pattern in (string[])[name, IngressClaims.WildcardOf(name), ""]
               from ofIngress in Find(name)?.Secrets ?? []
               from secret in ofIngress[pattern]
               select secret;
    }

    private static (string?, string?) ServiceOf(ProxyRoute route) => (route.Namespace, route.Backend?.Name);

    // A request never falls through to a less specific host, which may belong to another namespace.
    private VirtualHost? Find(string name)
    {
        if (_hosts.TryGetValue(name, out var host)) return host;
        host = _hosts.GetValueOrDefault(IngressClaims.WildcardOf(name)) ?? _hosts.GetValueOrDefault("");
        return host is not null && _claims.IsAvailableTo(host.Namespace, name) ? host : null;
    }

    private void AddCanaries(IngressView ingress)
    {
        if (_claims.PolicyOf(ingress).Canary is not { } rule) return;
        foreach (var (key, backend) in RouteKey.AllOf(ingress))
        {
            _canaries.TryAdd(key, new CanaryRoute(rule, backend, AddUpstream(key.Namespace, backend)));
        }
    }

    private void AddRoutes(IngressView ingress)
    {
        var @namespace = ingress.Metadata.Namespace;
        var policy = _claims.PolicyOf(ingress);
        if (policy.Canary is not null) return;
        var routing = _claims.RoutingOf(ingress);
        var rules = (ingress.Spec.Rules ?? []).ToLookup(rule => rule.Host ?? "");
        var secrets = (from tls in ingress.Spec.Tls ?? []
                       where tls.SecretName is not null
                       from name in (tls.Hosts ?? []).DefaultIfEmpty("")
                       select (Host: name, Secret: new ObjectName(@namespace, tls.SecretName!)))
            .ToLookup(one => one.Host, one => one.Secret);
        if (policy.ForwardAuth?.Service is { } authService) AddUpstream(@namespace, authService);
        foreach (var backend in policy.ForwardAuth is null ? [] : ingress.Backends)
        {
            _protectedServices.Add((@namespace, backend.Service?.Name));
        }

        foreach (var name in ingress.Hosts.Where(name => _claims.Serves(ingress, name)))
        {
            var host = _hosts[name];
            host.Secrets.Add(secrets);
            if (ingress.Spec.DefaultBackend is { } rest) host.Default ??= SplitRouteTo(rest.Service, name, null);
            foreach (var path in rules[name].SelectMany(rule => rule.Http?.Paths ?? []))
            {
                host.Add(path, SplitRouteTo(path.Backend?.Service, name, path));
            }
        }

        foreach (var (alias, name) in _claims.WwwAliasesOf(ingress))
        {
            var redirect = new RoutingRules { HostRedirects = new Dictionary<string, string> { [alias] = name } };
            _hosts.TryAdd(alias, new(@namespace) { Default = RouteTo(null) with { Routing = redirect } });
            _hosts[alias].Secrets.Add(secrets);
        }

        ProxyRoute RouteTo(IngressServiceBackend? backend) => new(@namespace, backend, AddUpstream(@namespace, backend),
            policy.RestrictsAccess ? policy : null, routing, policy.Messages);

        ProxyRoute SplitRouteTo(IngressServiceBackend? backend, string host, IngressPath? path)
        {
            if (!_canaries.TryGetValue(RouteKey.Of(@namespace, host, path), out var canary)) return RouteTo(backend);
            if (policy.ForwardAuth is not null) _protectedServices.Add((@namespace, canary.Backend?.Name));
            return RouteTo(backend) with { Canary = canary };
        }
    }

    private void Protect(IngressView ingress)
    {
        var policy = _claims.PolicyOf(ingress);
        if (policy is { RestrictsAccess: false, Routing: null }) return;
        foreach (var rule in ingress.Spec.Rules ?? [])
        {
            if (Find(rule.Host ?? "") is not { } host || host.Namespace != policy.Namespace) continue;
            host.UsesPatterns |= policy.Routing is { UsesPatterns: true };
            if (!policy.RestrictsAccess) continue;
            foreach (var path in rule.Http?.Paths ?? []) host.Protect(path, policy);
        }
    }

    // Lazy, because backends times endpoints can be large, and the table is rebuilt after every change.
    private Lazy<Upstream> AddUpstream(string? @namespace, IngressServiceBackend? wanted)
    {
        if (_upstreams.TryGetValue((@namespace, wanted), out var known)) return known;
        return _upstreams[(@namespace, wanted)] = new(() =>
            wanted is not null && _services.TryGetValue((@namespace, wanted.Name), out var service)
            && wanted.PortOf(service) is { } port
                ? Upstream.Of(port, _slices[(@namespace, wanted.Name)], service)
                : Upstream.Empty);
    }
}
