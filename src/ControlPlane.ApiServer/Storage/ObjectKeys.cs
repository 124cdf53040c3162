using System.Text;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// Builds and parses store keys of the form <c>/registry/&lt;group or
/// core&gt;/&lt;plural&gt;/[&lt;namespace&gt;/]&lt;name&gt;</c>, so that each resource and namespace is a contiguous
/// range. Keys omit the version, because all versions of a resource share their objects.
/// </summary>
/// <remarks>
/// The Job <c>pi</c> in <c>default</c> is <c>/registry/batch/jobs/default/pi</c>, and the Node <c>n1</c> is
/// <c>/registry/core/nodes/n1</c>.
/// </remarks>
public static class ObjectKeys
{
    private const string Root = "/registry/";

    /// <summary>
    /// Returns the group and resource part of a key, such as <c>batch/jobs</c>, which identifies a change feed.
    /// </summary>
    public static string FeedName(ResourceDescriptor resource)
    {
        var stored = VersionConversion.StoredAs(resource);
        return $"{GroupOf(stored)}/{stored.Plural}";
    }

    /// <summary>The key of one object.</summary>
    public static byte[] Of(ResourceKey key) => Of(key.Resource, key.Namespace, key.Name);

    /// <summary>The key of one object.</summary>
    public static byte[] Of(ResourceDescriptor resource, string? @namespace, string name)
    {
        var stored = VersionConversion.StoredAs(resource);
        return Encoding.UTF8.GetBytes(string.Concat(
            Root, GroupOf(stored), "/", stored.Plural, "/", @namespace, @namespace is null ? "" : "/", name));
    }

    /// <summary>Returns the key prefix of a resource, optionally within one namespace.</summary>
    /// <param name="namespace">Null for all namespaces or a cluster-scoped resource.</param>
    public static byte[] Prefix(ResourceDescriptor resource, string? @namespace) =>
        Encoding.UTF8.GetBytes(
            string.IsNullOrEmpty(@namespace)
                ? $"{Root}{FeedName(resource)}/"
                : $"{Root}{FeedName(resource)}/{@namespace}/");

    /// <summary>
    /// Returns the exclusive end of the range of keys that start with <paramref name="prefix"/>, which must end with a
    /// slash.
    /// </summary>
    public static byte[] EndOf(ReadOnlySpan<byte> prefix)
    {
        var end = prefix.ToArray();
        end[^1]++;
        return end;
    }

    /// <summary>Returns the <see cref="FeedName"/> of a key, or null if it is not an object key.</summary>
    public static string? FeedNameOf(ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith("/registry/"u8)) return null;
        var rest = key[Root.Length..];
        var first = rest.IndexOf((byte)'/');
        if (first < 0) return null;
        var second = rest[(first + 1)..].IndexOf((byte)'/');
        var end = first + 1 + second;
        return second < 0 || end == rest.Length - 1 ? null : SharedTexts.Of(rest[..end]);
    }

    /// <summary>
    /// Returns whether a key in a resource's range is well formed: it has a namespace if and only if the resource is
    /// namespaced.
    /// </summary>
    public static bool IsOf(ResourceDescriptor resource, ReadOnlySpan<byte> key)
    {
        var path = PathOf(resource, key);
        var slash = path.IndexOf((byte)'/');
        if (!resource.IsNamespaced) return path.Length > 0 && slash < 0;
        return slash > 0 && slash < path.Length - 1 && path[(slash + 1)..].IndexOf((byte)'/') < 0;
    }

    /// <summary>Parses the namespace and name from a key of a known resource.</summary>
    public static (string? Namespace, string Name) NameOf(ResourceDescriptor resource, ReadOnlySpan<byte> key)
    {
        var path = PathOf(resource, key);
        if (!resource.IsNamespaced) return (null, Encoding.UTF8.GetString(path));
        var slash = path.IndexOf((byte)'/');
        Invariant.That(slash > 0);
        return (SharedTexts.Of(path[..slash]), Encoding.UTF8.GetString(path[(slash + 1)..]));
    }

    // Returns "name" or "namespace/name".
    private static ReadOnlySpan<byte> PathOf(ResourceDescriptor resource, ReadOnlySpan<byte> key)
    {
        var stored = VersionConversion.StoredAs(resource);
        return key[(Root.Length + GroupOf(stored).Length + 1 + stored.Plural.Length + 1)..];
    }

    private static string GroupOf(ResourceDescriptor stored) => stored.Group.Length == 0 ? "core" : stored.Group;
}
