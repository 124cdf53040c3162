using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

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

    /// <summary>Null unless a canary Ingress has the same host and path.</summary>
    public CanaryRoute? Canary { get; init; }

    /// <summary>Returns the route whose backend gets a request that has passed this route's rules.</summary>
    public ProxyRoute Choose(HttpRequest request) => Canary is not null && Canary.Matches(request)
        ? this with { Backend = Canary.Backend, Upstream = Canary.Upstream } : this;

    public static bool HaveSameEffect(ProxyRoute? one, ProxyRoute? other) => one?.Upstream == other?.Upstream
        && one?.Access == other?.Access && one?.Routing == other?.Routing && one?.Pattern == other?.Pattern
        && one?.Messages == other?.Messages && one?.Canary == other?.Canary;
}

/// <summary>The backend of a canary Ingress, which gets some requests of a <see cref="ProxyRoute"/>.</summary>
internal sealed record CanaryRoute(CanaryRule Rule, IngressServiceBackend? Backend, Lazy<Upstream> Upstream)
{
    public bool Matches(HttpRequest request)
    {
        // A release probes for its own pods, which are behind the main Ingress.
        if (!Upstream.Value.HasReadyEndpoints || request.Headers.ContainsKey(RouteProbe.Header)) return false;
        var byHeader = Rule.Header is null ? null : ChoiceOf(request.Headers[Rule.Header].ToString(), Rule.HeaderValue);
        var byCookie = Rule.Cookie is null ? null : ChoiceOf(request.Cookies[Rule.Cookie], wanted: null);
        return byHeader ?? byCookie ?? Random.Shared.Next(Rule.WeightTotal) < Rule.Weight;
    }

    /// <returns>Null if the value leaves the choice to the next rule.</returns>
    private static bool? ChoiceOf(string? value, string? wanted)
    {
        if (value == (wanted ?? "always")) return true;
        return wanted is null && value == "never" ? false : null;
    }
}

/// <param name="Route">Null if no path matches.</param>
/// <param name="Policies">All that the request must pass. Null if nothing on its host is protected.</param>
internal readonly record struct RouteMatch(ProxyRoute? Route, List<IngressPolicy>? Policies);
