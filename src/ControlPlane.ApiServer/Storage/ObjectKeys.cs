using System.Text;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.ApiServer.Storage;

/// <summary>The keys of objects in the store: <c>/registry/&lt;group or
/// core&gt;/&lt;plural&gt;/[&lt;namespace&gt;/]&lt;name&gt;</c>, so that a namespace and a kind are contiguous ranges.
/// The version is no part of the key: all versions of a kind are one set of objects.</summary>
/// <remarks>Worked example: the Job <c>pi</c> in <c>default</c> is <c>/registry/batch/jobs/default/pi</c>; the Node
/// <c>n1</c> is <c>/registry/core/nodes/n1</c>.</remarks>
public static class ObjectKeys
{
    private const string Root = "/registry/";

    /// <summary>The part between root and object: <c>batch/jobs</c>. Names a feed of changes.</summary>
    public static string FeedName(ResourceDescriptor resource)
    {
        var stored = Spellings.StoredAs(resource);
        return $"{GroupOf(stored)}/{stored.Plural}";
    }

    /// <summary>The key of one object.</summary>
    public static byte[] Of(ResourceKey key) => Of(key.Resource, key.Namespace, key.Name);

    /// <summary>The key of one object.</summary>
    public static byte[] Of(ResourceDescriptor resource, string? @namespace, string name)
    {
        var stored = Spellings.StoredAs(resource);
        return Encoding.UTF8.GetBytes(string.Concat(
            Root, GroupOf(stored), "/", stored.Plural, "/", @namespace, @namespace is null ? "" : "/", name));
    }

    /// <summary>The common beginning of the keys of a kind, or of a kind in one namespace.</summary>
    /// <param name="namespace">Null: all namespaces, or a cluster-scoped kind.</param>
    public static byte[] Prefix(ResourceDescriptor resource, string? @namespace) =>
        Encoding.UTF8.GetBytes(
            string.IsNullOrEmpty(@namespace)
                ? $"{Root}{FeedName(resource)}/"
                : $"{Root}{FeedName(resource)}/{@namespace}/");

    /// <summary>The first key after every key that starts with <paramref name="prefix"/>, which ends with a
    /// slash.</summary>
    public static byte[] EndOf(ReadOnlySpan<byte> prefix)
    {
        var end = prefix.ToArray();
        end[^1]++;
        return end;
    }

    /// <summary>The <see cref="FeedName"/> in a key; null for keys that are not objects.</summary>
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

    /// <summary>Whether a key of a kind's range names an object: with a namespace exactly when the kind has
    /// one.</summary>
    public static bool IsOf(ResourceDescriptor resource, ReadOnlySpan<byte> key)
    {
        var path = PathOf(resource, key);
        var slash = path.IndexOf((byte)'/');
        if (!resource.IsNamespaced) return path.Length > 0 && slash < 0;
        return slash > 0 && slash < path.Length - 1 && path[(slash + 1)..].IndexOf((byte)'/') < 0;
    }

    /// <summary>Namespace and name of a key of a known kind.</summary>
    public static (string? Namespace, string Name) NameOf(ResourceDescriptor resource, ReadOnlySpan<byte> key)
    {
        var path = PathOf(resource, key);
        if (!resource.IsNamespaced) return (null, Encoding.UTF8.GetString(path));
        var slash = path.IndexOf((byte)'/');
        Invariant.That(slash > 0);
        return (SharedTexts.Of(path[..slash]), Encoding.UTF8.GetString(path[(slash + 1)..]));
    }

    // Name, or namespace/name.
    private static ReadOnlySpan<byte> PathOf(ResourceDescriptor resource, ReadOnlySpan<byte> key)
    {
        var stored = Spellings.StoredAs(resource);
        return key[(Root.Length + GroupOf(stored).Length + 1 + stored.Plural.Length + 1)..];
    }

    private static string GroupOf(ResourceDescriptor stored) => stored.Group.Length == 0 ? "core" : stored.Group;
}
