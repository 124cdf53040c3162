using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy;

/// <summary>
/// An immutable routing table from hosts and paths to endpoints, and from server names to Secrets. Building it is
/// linear in the size of the Ingresses, and a lookup does not depend on their number.
/// </summary>
internal sealed class IngressRoutes
{
    private readonly Dictionary<string, VirtualHost> _hosts = [];
    private readonly IngressClaims _claims;

    public IngressRoutes(IngressClaims claims, IEnumerable<Service> services, IEnumerable<EndpointSlice> slices)
    {
        _claims = claims;
        var servicesByName = services.ToDictionary(service => (service.Metadata.Namespace, service.Metadata.Name));
        var slicesByService = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        var upstreams = new Dictionary<(string?, IngressServiceBackend?), Lazy<Upstream>>();
        foreach (var (name, owner) in claims.Owners) _hosts[name] = new(owner);
        foreach (var ingress in claims.Admitted)
        {
            var @namespace = ingress.Metadata.Namespace;
            var rules = (ingress.Spec.Rules ?? []).ToLookup(rule => rule.Host ?? "");
            var secrets = (from tls in ingress.Spec.Tls ?? []
                           where tls.SecretName is not null
                           from name in (tls.Hosts ?? []).DefaultIfEmpty("")
                           select (Host: name, Secret: new ObjectName(@namespace, tls.SecretName!)))
                .ToLookup(one => one.Host, one => one.Secret);
            foreach (var name in ingress.Hosts.Where(name => claims.Serves(ingress, name)))
            {
                var host = _hosts[name];
                host.Secrets.Add(secrets);
                if (ingress.Spec.DefaultBackend is { } fallback) host.Default ??= UpstreamOf(@namespace, fallback);
                foreach (var path in rules[name].SelectMany(rule => rule.Http?.Paths ?? []))
                {
                    host.Add(path.Path ?? "", path.PathType == "Exact", UpstreamOf(@namespace, path.Backend));
                }
            }
        }

        Secrets = [.. claims.Admitted.SelectMany(
            one => one.SecretNames, (one, name) => new ObjectName(one.Metadata.Namespace, name))];

        // Lazy, because backends times endpoints can be large, and the table is rebuilt after every change.
        Lazy<Upstream> UpstreamOf(string? @namespace, IngressBackend? backend)
        {
            var wanted = backend?.Service;
            if (upstreams.TryGetValue((@namespace, wanted), out var known)) return known;
            return upstreams[(@namespace, wanted)] = new(() =>
                wanted is not null && servicesByName.TryGetValue((@namespace, wanted.Name), out var service)
                && wanted.PortOf(service) is { } port
                    ? Upstream.Of(port, slicesByService[(@namespace, wanted.Name)], service.Metadata.Uid)
                    : Upstream.Empty);
        }
    }

    /// <summary>The TLS Secrets that the Ingresses name.</summary>
    public HashSet<ObjectName> Secrets { get; }

    /// <summary>Returns the endpoints for a request, or null if no rule matches.</summary>
    /// <param name="target">The path and query as the client sent them.</param>
    /// <exception cref="BadHttpRequestException">The backend depends on how the path is normalized.</exception>
    public Upstream? Match(string hostName, string target)
    {
        if (Find(Canonical(hostName)) is not { } host) return null;
        Lazy<Upstream>? match = null;
        var isFirst = true;
        foreach (var path in RequestPaths.Of(target))
        {
            var next = host.Match(path);
            if (!isFirst && next != match)
            {
                throw new BadHttpRequestException("the path matches different rules before and after it is normalized; "
                    + "remove its dot segments, backslashes, and repeated or encoded slashes");
            }

            match = next;
            isFirst = false;
        }

        return match?.Value;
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

    private static string Canonical(string name) => name.TrimEnd('.').ToLowerInvariant();

    // A request never falls through to a less specific host, which may belong to another namespace.
    private VirtualHost? Find(string name)
    {
        if (_hosts.TryGetValue(name, out var host)) return host;
        host = _hosts.GetValueOrDefault(IngressClaims.WildcardOf(name)) ?? _hosts.GetValueOrDefault("");
        return host is not null && _claims.IsAvailableTo(host.Namespace, name) ? host : null;
    }

    private sealed class VirtualHost(string? @namespace)
    {
        private readonly Dictionary<string, Lazy<Upstream>> _exact = [], _prefixes = [];
        private readonly HashSet<int> _prefixLengths = [];

        public string? Namespace => @namespace;

        /// <summary>For each Ingress, its Secrets by TLS host. "" stands for an entry without hosts.</summary>
        public List<ILookup<string, ObjectName>> Secrets { get; } = [];

        public Lazy<Upstream>? Default { get; set; }

        /// <summary>Adds a path, unless an older Ingress has added it.</summary>
        public void Add(string path, bool isExact, Lazy<Upstream> upstream)
        {
            if (isExact) _exact.TryAdd(path, upstream);
            else if (_prefixes.TryAdd(path = path.TrimEnd('/'), upstream)) _prefixLengths.Add(path.Length);
        }

        public Lazy<Upstream>? Match(string path)
        {
            if (_exact.TryGetValue(path, out var upstream)) return upstream;
            var prefixes = _prefixes.GetAlternateLookup<ReadOnlySpan<char>>();
            for (var length = path.Length; length >= 0; length = path.AsSpan(0, length).LastIndexOf('/'))
            {
                if (_prefixLengths.Contains(length) && prefixes.TryGetValue(path.AsSpan(0, length), out upstream))
                {
                    return upstream;
                }
            }

            return Default;
        }
    }
}
