using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Routing;

/// <summary>The routes of one host. Thread-safe once they are added.</summary>
internal sealed class VirtualHost(string? @namespace)
{
    private readonly Dictionary<string, ProxyRoute> _exact = [], _prefixes = [];
    private readonly HashSet<int> _prefixLengths = [];
    private readonly List<ProxyRoute> _patterns = [];
    private RestrictedPaths? _protected;

    public string? Namespace => @namespace;

    /// <summary>For each Ingress, its Secrets by TLS host. "" stands for an entry without hosts.</summary>
    public List<ILookup<string, ObjectName>> Secrets { get; } = [];

    public ProxyRoute? Default { get; set; }

    /// <summary>Whether an Ingress asks for regular expressions, which nginx then uses for the whole host.</summary>
    public bool UsesPatterns { get; set; }

    /// <summary>Adds a path, unless an older Ingress has added it.</summary>
    public void Add(IngressPath path, ProxyRoute route)
    {
        route = route with { Path = path.Path ?? "", Precedence = PrecedenceOf(path) };
        var prefix = route.Path.TrimEnd('/');
        if (route.Routing is { UsesPatterns: true } && PrefixPattern.Parse(route.Path) is { Ending: not null } pattern)
        {
            _patterns.Add(route with { Pattern = pattern });
        }
        else if (path.PathType == "Exact") _exact.TryAdd(route.Path, route);
        else if (_prefixes.TryAdd(prefix, route)) _prefixLengths.Add(prefix.Length);
    }

    public void Protect(IngressPath path, IngressPolicy policy) =>
        (_protected ??= new()).Add(path, PrecedenceOf(path), policy);

    /// <param name="target">The path and query as the client sent them.</param>
    /// <exception cref="BadHttpRequestException">The route depends on how the path is normalized.</exception>
    public RouteMatch Match(string target)
    {
        ProxyRoute? match = null;
        List<IngressPolicy>? policies = null;
        var isFirst = true;
        foreach (var path in RequestPaths.Of(target))
        {
            var next = MatchPath(path);
            if (!isFirst && !ProxyRoute.HaveSameEffect(next, match))
            {
                throw new BadHttpRequestException("the path matches different rules before and after it is normalized; "
                    + "remove its dot segments, backslashes, and repeated or encoded slashes");
            }

            if (isFirst && next?.Access is { } own) policies = [own];
            if (_protected is not null || Default?.Access is not null) CollectPolicies(path, next, policies ??= []);
            match = next;
            isFirst = false;
        }

        return new(match, policies);
    }

    private static int PrecedenceOf(IngressPath path) =>
        2 * path.Path.AsSpan().TrimEnd('/').Length + (path.PathType == "Exact" ? 1 : 0);

    private void CollectPolicies(string path, ProxyRoute? route, List<IngressPolicy> policies)
    {
        _protected?.Collect(path, route, UsesPatterns, policies);
        if (!path.Contains("..", StringComparison.Ordinal)) return;

        // A servlet container takes /public/;/../admin for /admin, so the route of /public must not exempt it.
        var resolved = MatchPath(RestrictedPaths.Fold(path));
        if (resolved?.Access is { } access && !policies.Contains(access)) policies.Add(access);
        _protected?.Collect(path, resolved, UsesPatterns, policies);
    }

    private ProxyRoute? MatchPath(string path)
    {
        var best = MatchLiteral(path);
        foreach (var route in _patterns)
        {
            if (route.Precedence > (best?.Precedence ?? -1) && route.Pattern!.Matches(path)) best = route;
        }

        return best;
    }

    private ProxyRoute? MatchLiteral(string path)
    {
        if (_exact.TryGetValue(path, out var route)) return route;
        var prefixes = _prefixes.GetAlternateLookup<ReadOnlySpan<char>>();
        for (var length = path.Length; length >= 0; length = path.AsSpan(0, length).LastIndexOf('/'))
        {
            if (_prefixLengths.Contains(length) && prefixes.TryGetValue(path.AsSpan(0, length), out route))
            {
                return route;
            }
        }

        return Default;
    }
}
