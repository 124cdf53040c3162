using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Clusters;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The names and rules that the built-in ingress's controller, proxy and authorizer share (ADR 100).</summary>
public static class BuiltInIngress
{
    /// <summary>The <c>spec.controller</c> of the IngressClasses that are served.</summary>
    public const string Controller = "controlplane.dev/ingress";

    public const string ClassName = "controlplane";

    /// <summary>With the feature <c>ingress-nginx</c>, it is served while no IngressClass has this name.</summary>
    internal const string NginxClassName = "nginx";

    /// <summary>The namespace and name of the proxy's DaemonSet and ServiceAccount.</summary>
    public const string Namespace = "kube-system", Name = "controlplane-ingress";

    /// <summary>The placeholder image, for which an agent runs its own binary. It can never be pulled.</summary>
    public const string Image = "controlplane.invalid/ingress";

    /// <summary>The label that is "true" on the nodes that run the proxy.</summary>
    public const string NodeLabel = "controlplane.dev/ingress";

    /// <summary>On a proxy's Lease: the version of its binary.</summary>
    internal const string VersionAnnotation = "controlplane.dev/proxy-version";

    /// <summary>
    /// On a Node, the <c>IP:PORT</c> to listen on. On a proxy's Lease, the <c>IP:PORT</c> for clients, followed by a
    /// space and the error if the port is not open.
    /// </summary>
    public const string HttpAnnotation = "controlplane.dev/ingress-http",
        HttpsAnnotation = "controlplane.dev/ingress-https";

    /// <summary>Returns whether an object has the name of the DaemonSet, one of its pods or a pod's Lease.</summary>
    public static bool IsProxyObject(string? @namespace, string? name) =>
        @namespace == Namespace && name?.StartsWith(Name, StringComparison.Ordinal) == true;

    /// <summary>
    /// Returns the Ingresses that are served, oldest first and canaries last. Those without a class are served only if
    /// no other controller's class is a default.
    /// </summary>
    public static List<IngressView> Select(IEnumerable<IngressView> ingresses, IEnumerable<IngressClassView> classes) =>
        Select(ingresses, classes, servesNginx: false);

    internal static List<IngressView> Select(
        IEnumerable<IngressView> ingresses, IEnumerable<IngressClassView> classes, ClusterSettings settings) =>
        Select(ingresses, classes, settings.IsEnabled(ClusterFeature.IngressNginx));

    internal static List<IngressView> Select(
        IEnumerable<IngressView> ingresses, IEnumerable<IngressClassView> classes, bool servesNginx)
    {
        var byOwner = classes.ToLookup(one => one.IsBuiltIn);
        var names = byOwner[true].Select(one => one.Metadata.Name).ToHashSet();
        var isNginxTaken = byOwner[false].Any(one => one.Metadata.Name == NginxClassName);
        if (servesNginx && names.Count > 0 && !isNginxTaken) names.Add(NginxClassName);
        var isDefault = byOwner[true].Any(one => one.IsDefault) && !byOwner[false].Any(one => one.IsDefault);
        return [.. ingresses.Where(ingress => ingress.ClassName is { } name ? names.Contains(name) : isDefault)
            .OrderBy(ingress => ingress.IsCanary).ThenBy(ingress => ingress.Metadata.CreationTimestamp)
            .ThenBy(ingress => $"{ingress.Metadata.Namespace}/{ingress.Metadata.Name}", StringComparer.Ordinal)];
    }

    /// <summary>Returns why no controller has an Ingress's class, with the remedy, or null if one may.</summary>
    internal static string? FindMissingClass(
        IngressView ingress, IReadOnlyCollection<IngressClassView> classes, ClusterSettings settings)
    {
        // Some controllers have no IngressClass, and show only in the status.
        if (ingress.Status?.LoadBalancer?.Ingress is [_, ..]) return null;
        if (ingress.ClassName is { } name) return DescribeMissingClass(name, classes, settings);
        return classes.Count == 0 ? DescribeMissingClass(ClassName, classes, settings) : null;
    }

    internal static string? DescribeMissingClass(
        string name, IEnumerable<IngressClassView> classes, ClusterSettings settings)
    {
        if (classes.Any(one => one.Metadata.Name == name)) return null;
        var cause = $"there is no IngressClass \"{Excerpt.Of(name, 80)}\"; install its controller, or";
        if (name is not (ClassName or NginxClassName)) return $"{cause} use the built-in class \"{ClassName}\"";
        if (!settings.IsEnabled(ClusterFeature.Ingress)) return $"{cause} run: controlplane feature enable ingress";
        var isServed = name == ClassName || settings.IsEnabled(ClusterFeature.IngressNginx);
        return isServed ? null : $"{cause} run: controlplane feature enable ingress-nginx";
    }

    /// <summary>Maps each host to the oldest Ingress that names it. <see cref="IngressClaims"/> decides.</summary>
    /// <param name="served">The result of <c>Select</c>.</param>
    internal static Dictionary<string, IngressView> OwnersOfHosts(IEnumerable<IngressView> served)
    {
        var owners = new Dictionary<string, IngressView>();
        foreach (var ingress in served)
        {
            foreach (var host in ingress.Hosts) owners.TryAdd(host, ingress);
        }

        return owners;
    }
}
