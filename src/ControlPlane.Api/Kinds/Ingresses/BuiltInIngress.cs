namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The names and rules that the built-in ingress's controller, proxy and authorizer share (ADR 100).</summary>
public static class BuiltInIngress
{
    /// <summary>The <c>spec.controller</c> of the IngressClasses that are served.</summary>
    public const string Controller = "controlplane.dev/ingress";

    public const string ClassName = "controlplane";

    /// <summary>The namespace and name of the proxy's DaemonSet and ServiceAccount.</summary>
    public const string Namespace = "kube-system", Name = "controlplane-ingress";

    /// <summary>The placeholder image, for which an agent runs its own binary. It can never be pulled.</summary>
    public const string Image = "controlplane.invalid/ingress";

    /// <summary>The label that is "true" on the nodes that run the proxy.</summary>
    public const string NodeLabel = "controlplane.dev/ingress";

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
    /// Returns the Ingresses that are served, oldest first. Those without a class are served only if no other
    /// controller's class is a default.
    /// </summary>
    public static List<IngressView> Select(IEnumerable<IngressView> ingresses, IEnumerable<IngressClassView> classes)
    {
        var byOwner = classes.ToLookup(one => one.IsBuiltIn);
        var names = byOwner[true].Select(one => one.Metadata.Name).ToHashSet();
        var isDefault = byOwner[true].Any(one => one.IsDefault) && !byOwner[false].Any(one => one.IsDefault);
        return [.. ingresses.Where(ingress => ingress.ClassName is { } name ? names.Contains(name) : isDefault)
            .OrderBy(ingress => ingress.Metadata.CreationTimestamp)
            .ThenBy(ingress => $"{ingress.Metadata.Namespace}/{ingress.Metadata.Name}", StringComparer.Ordinal)];
    }

    /// <summary>
    /// Maps each host to the oldest Ingress that claims it. Deprecated: <see cref="IngressClaims"/> decides.
    /// </summary>
    /// <param name="served">The result of <see cref="Select"/>.</param>
    public static Dictionary<string, IngressView> OwnersOfHosts(IEnumerable<IngressView> served)
    {
        var owners = new Dictionary<string, IngressView>();
        foreach (var ingress in served)
        {
            foreach (var host in ingress.Hosts) owners.TryAdd(host, ingress);
        }

        return owners;
    }
}
