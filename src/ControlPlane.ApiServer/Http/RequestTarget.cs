using ControlPlane.Api.Resources;

namespace ControlPlane.ApiServer.Http;

/// <summary>The resource addressed by a path under <c>/api</c> or <c>/apis</c>.</summary>
/// <param name="Namespace">Null for a cluster-scoped resource or for all namespaces.</param>
/// <param name="Name">Null for the collection.</param>
/// <param name="IsWatch">True for the legacy <c>/api/v1/watch/…</c> paths.</param>
internal readonly record struct RequestTarget(
    ResourceDescriptor Resource, string? Namespace, string? Name, string? Subresource, bool IsWatch)
{
    public ResourceKey Key => new(Resource, Namespace, Name!);

    /// <summary>Whether the request is upgraded to a connection into a pod.</summary>
    public bool IsConnection => Subresource is "exec" or "attach" or "portforward";

    /// <summary>
    /// Whether the request is proxied. The name can then be <c>scheme:name:port</c>, followed by the path to forward.
    /// </summary>
    public bool IsProxy => Subresource == "proxy";

    /// <summary>Parses a path. Returns null if it does not address a served resource.</summary>
    public static RequestTarget? Parse(string path, ResourceRegistry registry)
    {
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        int next;
        string group, version;
        if (parts is ["api", var coreVersion, _, ..])
        {
            (group, version, next) = ("", coreVersion, 2);
        }
        else if (parts is ["apis", var namedGroup, var namedVersion, _, ..])
        {
            (group, version, next) = (namedGroup, namedVersion, 3);
        }
        else
        {
            return null;
        }

        var rest = parts.AsSpan(next);
        var isWatch = rest is ["watch", _, ..];
        if (isWatch) rest = rest[1..];

        // /namespaces/x/pods addresses pods; /namespaces/x and /namespaces/x/status address the namespace itself.
        if (rest is ["namespaces", var @namespace, var plural, ..]
            && registry.TryFind(group, version, plural, out var namespaced))
        {
            if (!namespaced.IsNamespaced) return null;
            return Rest(namespaced, Uri.UnescapeDataString(@namespace), rest[3..], isWatch);
        }

        return registry.TryFind(group, version, rest[0], out var resource)
            ? Rest(resource, null, rest[1..], isWatch)
            : null;
    }

    /// <summary>Returns whether a path that matches no built-in resource could match a custom resource.</summary>
    public static bool MayBeCustom(string path) =>
        path.Split('/', StringSplitOptions.RemoveEmptyEntries) is ["apis", var group, _, _, ..]
            && !ResourceFacts.HasGroup(group);

    private static RequestTarget? Rest(
        ResourceDescriptor resource, string? @namespace, ReadOnlySpan<string> rest, bool isWatch)
    {
        if (rest is [_, "proxy", ..] ? isWatch : rest.Length > 2) return null;
        var name = rest.Length > 0 ? Uri.UnescapeDataString(rest[0]) : null;
        var subresource = rest.Length > 1 ? rest[1] : null;
        // A namespaced object can only be addressed through its namespace.
        if (name is not null && resource.IsNamespaced && @namespace is null) return null;
        if (subresource is not null && !resource.HasSubresource(subresource)) return null;
        return new RequestTarget(resource, @namespace, name, subresource, isWatch);
    }
}
