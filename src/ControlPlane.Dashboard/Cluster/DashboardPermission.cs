using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>An API permission that a page or an action needs.</summary>
/// <param name="Namespace">Null for a cluster-scoped resource or for all namespaces.</param>
/// <param name="Name">Null for all objects.</param>
public readonly record struct DashboardPermission(
    string Verb, ResourceDescriptor Resource, string? Namespace, string? Name = null, string? Subresource = null)
{
    public static DashboardPermission On(string verb, ResourceKey key, string? subresource = null) =>
        new(verb, key.Resource, key.Namespace, key.Name, subresource);
}
