namespace ControlPlane.Dashboard.Components;

/// <summary>
/// Converts between objects and their URLs, such as <c>/o/apps/deployments/shop/web</c> and
/// <c>/o/core/nodes/worker-1</c>, and between kinds and the URLs of their lists, such as <c>/k/apps/deployments</c>.
/// </summary>
internal static class ObjectAddresses
{
    public const string Object = "/o/", Kind = "/k/";
    private const string CoreGroup = "core";

    public static string Of(ResourceKey key)
    {
        // The names of roles may contain any character but / and %, and often contain colons.
        var name = Uri.EscapeDataString(key.Name).Replace("%3A", ":", StringComparison.Ordinal);
        var place = key.Namespace is null ? name : $"{key.Namespace}/{name}";
        return $"{Object}{PathOf(key.Resource)}/{place}";
    }

    public static string Of(ResourceDescriptor kind, string? @namespace = null) => Kind + PathOf(kind)
        + (kind.IsNamespaced && @namespace is not null ? $"?ns={Uri.EscapeDataString(@namespace)}" : "");

    /// <param name="kinds">The kinds that are currently served.</param>
    /// <returns>Null if the kind is unknown or the path is not an object URL.</returns>
    public static ResourceKey? Find(string path, ResourceRegistry kinds)
    {
        if (!path.StartsWith(Object, StringComparison.Ordinal)) return null;
        var parts = path[Object.Length..].Split('/').Select(Uri.UnescapeDataString).ToArray();
        if (parts.Length is not (3 or 4) || parts.Any(part => part.Length == 0)) return null;
        var group = parts[0] == CoreGroup ? "" : parts[0];
        var resource = kinds.All.FirstOrDefault(one =>
            one.Group == group && one.Plural == parts[1] && one.IsNamespaced == (parts.Length == 4));
        if (resource is null) return null;
        return resource.IsNamespaced ? new(resource, parts[2], parts[3]) : new(resource, null, parts[2]);
    }

    private static string PathOf(ResourceDescriptor kind) =>
        $"{(kind.Group.Length == 0 ? CoreGroup : kind.Group)}/{kind.Plural}";
}
