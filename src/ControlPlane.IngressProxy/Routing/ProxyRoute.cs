using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Upstreams;

namespace ControlPlane.IngressProxy.Routing;

/// <summary>One path of an Ingress, or its default backend.</summary>
/// <param name="Access">Null if the Ingress is open to everyone.</param>
/// <param name="Routing">Null if it has no such rules.</param>
internal sealed record ProxyRoute(string? Namespace, IngressServiceBackend? Backend, Lazy<Upstream> Upstream,
    IngressPolicy? Access, RoutingRules? Routing, MessageRules? Messages)
{
    public string Path { get; init; } = "";

    /// <summary>Null unless the path is matched as a regular expression.</summary>
    public PrefixPattern? Pattern { get; init; }

    /// <summary>Higher for a longer path, and then for an exact one. A default backend has the lowest.</summary>
    public int Precedence { get; init; } = -1;

    public static bool HaveSameEffect(ProxyRoute? one, ProxyRoute? other) => one?.Upstream == other?.Upstream
        && one?.Access == other?.Access && one?.Routing == other?.Routing && one?.Pattern == other?.Pattern
        && one?.Messages == other?.Messages;
}

/// <param name="Route">Null if no path matches.</param>
/// <param name="Policies">All that the request must pass. Null if nothing on its host is protected.</param>
internal readonly record struct RouteMatch(ProxyRoute? Route, List<IngressPolicy>? Policies);
