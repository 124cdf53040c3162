namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Which requests of its main Ingress a canary gets. The header decides first, then the cookie.</summary>
/// <param name="Weight">Its share of the other requests, of <paramref name="WeightTotal"/>.</param>
internal sealed record CanaryRule(int Weight, int WeightTotal)
{
    public string? Header { get; init; }

    /// <summary>Null if the header's values are <c>always</c> and <c>never</c>, as those of the cookie are.</summary>
    public string? HeaderValue { get; init; }

    public string? Cookie { get; init; }
}

/// <summary>What a canary must have in common with its main Ingress.</summary>
/// <param name="Path">Null for the default backend.</param>
internal readonly record struct RouteKey(string? Namespace, string Host, string? Path, bool IsExact)
{
    /// <param name="path">Null for the default backend.</param>
    public static RouteKey Of(string? @namespace, string host, IngressPath? path)
    {
        if (path is null) return new(@namespace, host, null, IsExact: false);
        var isExact = path.PathType == "Exact";
        var text = path.Path ?? "";
        return new(@namespace, host, isExact ? text : text.TrimEnd('/'), isExact);
    }

    /// <summary>Returns the paths of an Ingress, and its default backend for each of its hosts.</summary>
    public static IEnumerable<(RouteKey Key, IngressServiceBackend? Backend)> AllOf(IngressView ingress)
    {
        var @namespace = ingress.Metadata.Namespace;
        foreach (var rule in ingress.Spec.Rules ?? [])
        {
            foreach (var path in rule.Http?.Paths ?? [])
            {
                yield return (Of(@namespace, rule.Host ?? "", path), path.Backend?.Service);
            }
        }

        if (ingress.Spec.DefaultBackend is not { } fallback) yield break;
        foreach (var host in ingress.Hosts) yield return (Of(@namespace, host, null), fallback.Service);
    }
}
