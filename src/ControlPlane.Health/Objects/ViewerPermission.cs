namespace ControlPlane.Health.Objects;

/// <summary>An API permission that a viewer needs for a problem, a page or an action.</summary>
/// <param name="Namespace">Null for a cluster-scoped resource or for all namespaces.</param>
/// <param name="Name">Null for all objects.</param>
public readonly record struct ViewerPermission(
    string Verb, ResourceDescriptor Resource, string? Namespace, string? Name = null, string? Subresource = null)
{
    public static ViewerPermission On(string verb, ResourceKey key, string? subresource = null) =>
        new(verb, key.Resource, key.Namespace, key.Name, subresource);
}
