using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.IngressProxy;

/// <summary>An immutable routing table from hosts and paths to endpoints, and from server names to Secrets.</summary>
internal sealed class IngressRoutes
{
    private readonly Dictionary<string, VirtualHost> _hosts = new(StringComparer.OrdinalIgnoreCase);

    /// <param name="served">The Ingresses, oldest first.</param>
    public IngressRoutes(List<IngressView> served, IEnumerable<Service> services, IEnumerable<EndpointSlice> slices)
    {
        var servicesByName = services.ToDictionary(service => (service.Metadata.Namespace, service.Metadata.Name));
        var slicesByService = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        var upstreams = new Dictionary<(string?, IngressServiceBackend), Upstream>();
        var owners = BuiltInIngress.OwnersOfHosts(served);
        foreach (var ingress in served)
        {
            var @namespace = ingress.Metadata.Namespace;
            var rules = (ingress.Spec.Rules ?? []).ToLookup(rule => rule.Host ?? "");
            foreach (var name in ingress.Hosts.Where(name => owners[name].Metadata.Namespace == @namespace))
            {
                if (!_hosts.TryGetValue(name, out var host)) _hosts[name] = host = new();
                host.Ingresses.Add(ingress);
                if (ingress.Spec.DefaultBackend is { } fallback) host.Default ??= UpstreamOf(@namespace, fallback);
                foreach (var path in rules[name].SelectMany(rule => rule.Http?.Paths ?? []))
                {
                    var (text, isExact) = (path.Path ?? "", path.PathType == "Exact");
                    host.Paths.Add(
                        new(isExact ? text : text.TrimEnd('/'), isExact, UpstreamOf(@namespace, path.Backend)));
                }
            }
        }

        // The sort is stable, so the oldest Ingress wins among equal paths.
        foreach (var host in _hosts.Values)
        {
            host.Paths = [.. host.Paths.OrderByDescending(route => (route.Path.Length, route.IsExact))];
        }

        Secrets = [.. served.SelectMany(
            one => one.SecretNames, (one, name) => new ObjectName(one.Metadata.Namespace, name))];

        Upstream UpstreamOf(string? @namespace, IngressBackend? backend)
        {
            if (backend?.Service is not { } wanted) return Upstream.Empty;
            if (upstreams.TryGetValue((@namespace, wanted), out var known)) return known;
            return upstreams[(@namespace, wanted)] =
                servicesByName.TryGetValue((@namespace, wanted.Name), out var service)
                && wanted.PortOf(service) is { } port
                    ? Upstream.Of(port, slicesByService[(@namespace, wanted.Name)]) : Upstream.Empty;
        }
    }

    /// <summary>The TLS Secrets that the Ingresses name.</summary>
    public HashSet<ObjectName> Secrets { get; }

    /// <summary>Returns the endpoints for a request, or null if no rule matches.</summary>
    public Upstream? Match(string hostName, string path)
    {
        if (Find(hostName) is not { } host) return null;
        foreach (var route in host.Paths)
        {
            if (!path.StartsWith(route.Path, StringComparison.Ordinal)) continue;
            if (path.Length == route.Path.Length || !route.IsExact && path[route.Path.Length] == '/')
            {
                return route.Upstream;
            }
        }

        return host.Default;
    }

    /// <summary>Returns the Secrets for an SNI name, best first. Only the Ingresses that serve it are used.</summary>
    public IEnumerable<ObjectName> SecretsFor(string serverName) =>
        from ingress in Find(serverName)?.Ingresses ?? []
        from tls in ingress.Spec.Tls ?? []
        let rank = tls.Hosts is not { Count: > 0 } ? 1
            : tls.Hosts.Contains(serverName, StringComparer.OrdinalIgnoreCase) ? 3
            : tls.Hosts.Contains(WildcardOf(serverName), StringComparer.OrdinalIgnoreCase) ? 2 : 0
        where rank > 0 && tls.SecretName is not null
        orderby rank descending
        select new ObjectName(ingress.Metadata.Namespace, tls.SecretName!);

    // A request never falls through to a less specific host, which may belong to another namespace.
    private VirtualHost? Find(string name)
    {
        name = name.TrimEnd('.');
        return _hosts.TryGetValue(name, out var host) || _hosts.TryGetValue(WildcardOf(name), out host)
            ? host : _hosts.GetValueOrDefault("");
    }

    // A wildcard covers exactly one label.
    private static string WildcardOf(string name) => name.IndexOf('.') is > 0 and var dot ? $"*{name[dot..]}" : "";

    private sealed record PathRoute(string Path, bool IsExact, Upstream Upstream);

    private sealed class VirtualHost
    {
        public List<IngressView> Ingresses { get; } = [];

        public List<PathRoute> Paths { get; set; } = [];

        public Upstream? Default { get; set; }
    }
}
