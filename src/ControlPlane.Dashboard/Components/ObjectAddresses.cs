using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Components;

/// <summary>
/// Converts between objects and their URLs, such as <c>/o/apps/deployments/shop/web</c> and
/// <c>/o/core/nodes/worker-1</c>.
/// </summary>
internal static class ObjectAddresses
{
    public const string Object = "/o/";
    private const string CoreGroup = "core";

    public static string Of(ResourceKey key)
    {
        var group = key.Resource.Group.Length == 0 ? CoreGroup : key.Resource.Group;
        var place = key.Namespace is null ? key.Name : $"{key.Namespace}/{key.Name}";
        return $"{Object}{group}/{key.Resource.Plural}/{place}";
    }

    /// <param name="kinds">The kinds that are currently served.</param>
    /// <returns>Null if the kind is unknown or the path is not an object URL.</returns>
    public static ResourceKey? Find(string path, ResourceRegistry kinds)
    {
        if (!path.StartsWith(Object, StringComparison.Ordinal)) return null;
        var parts = path[Object.Length..].Split('/');
        if (parts.Length is not (3 or 4) || parts.Any(part => part.Length == 0)) return null;
        var group = parts[0] == CoreGroup ? "" : parts[0];
        var resource = kinds.All.FirstOrDefault(one =>
            one.Group == group && one.Plural == parts[1] && one.IsNamespaced == (parts.Length == 4));
        if (resource is null) return null;
        return resource.IsNamespaced ? new(resource, parts[2], parts[3]) : new(resource, null, parts[2]);
    }
}
