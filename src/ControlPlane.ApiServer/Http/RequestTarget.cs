namespace ControlPlane.ApiServer.Http;

/// <summary>The resource addressed by a path under <c>/api</c> or <c>/apis</c>.</summary>
/// <param name="Namespace">Null for a cluster-scoped resource or for all namespaces.</param>
/// <param name="Name">Null for the collection.</param>
internal readonly record struct RequestTarget(
    ResourceDescriptor Resource, string? Namespace, string? Name, string? Subresource)
{
    public ResourceKey Key => new(Resource, Namespace, Name!);

    /// <summary>Whether the request is upgraded to a connection into a pod.</summary>
    public bool IsConnection => Subresource is "exec" or "attach" or "portforward";

    /// <summary>
    /// Whether the request is proxied. The name can then be <c>scheme:name:port</c>, followed by the path to forward.
    /// </summary>
    public bool IsProxy => Subresource == "proxy";

    /// <summary>Returns null if the request does not address a served resource.</summary>
    public static RequestTarget? Find(RequestInfo info, ResourceRegistry registry)
    {
        if (!registry.TryFind(info.Group, info.Version, info.Resource, out var resource)) return null;
        if (info.Subresource == "proxy" ? info.IsWatchPath : info.HasSubpath) return null;
        if (info.Subresource is { } subresource && !resource.HasSubresource(subresource)) return null;
        // A namespaced object can only be addressed through its namespace. A cluster-scoped one never can, because a
        // RoleBinding would then apply to it.
        var fits = resource.IsNamespaced ? info.Name is null || info.Namespace is not null : info.Namespace is null;
        return fits ? new(resource, info.Namespace, info.Name, info.Subresource) : null;
    }
}
