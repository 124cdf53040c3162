using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json;
using ControlPlane.Api.Facts;

namespace ControlPlane.Api.Resources;

/// <summary>
/// All known resources from <c>resources.json</c>: those of Kubernetes, metrics-server and ControlPlane.
/// <c>KindTable</c> selects the resources and subresources that are actually served.
/// </summary>
public static class ResourceFacts
{
    private static readonly FrozenDictionary<(string Group, string Version, string Plural), ResourceDescriptor> Known =
        Read().ToFrozenDictionary(resource => (resource.Group, resource.Version, resource.Plural));

    private static readonly FrozenSet<GroupVersionKind> Kinds =
        Known.Values.Select(resource => resource.Kind).ToFrozenSet();

    private static readonly FrozenSet<string> Groups = Known.Values.Select(resource => resource.Group).ToFrozenSet();

    /// <summary>Returns whether the kind is known, even if it is not served.</summary>
    public static bool Has(GroupVersionKind kind) => Kinds.Contains(kind);

    /// <summary>Returns whether the group is known, even if it is not served.</summary>
    public static bool HasGroup(string group) => Groups.Contains(group);

    /// <summary>Returns the descriptor of a built-in resource.</summary>
    /// <param name="group">The API group, or "" for the core group.</param>
    internal static ResourceDescriptor Of(string group, string version, string plural)
    {
        var isKnown = Known.TryGetValue((group, version, plural), out var resource);
        Invariant.That(isKnown);
        return resource!;
    }

    /// <summary>Returns the descriptor of a built-in resource, or null if there is none.</summary>
    internal static ResourceDescriptor? Find(string group, string version, string plural) =>
        Known.GetValueOrDefault((group, version, plural));

    // The file has one row per resource, followed by one per subresource.
    private static List<ResourceDescriptor> Read()
    {
        var resources = new List<ResourceDescriptor>();
        using var rows = JsonDocument.Parse(EmbeddedFacts.Read("resources.json"));
        foreach (var row in rows.RootElement.EnumerateArray())
        {
            var kind = GroupVersionKind.From(
                row.GetProperty("groupVersion").GetString()!, row.GetProperty("kind").GetString()!);
            var name = row.GetProperty("name").GetString()!;
            var slash = name.IndexOf('/');
            if (slash < 0)
            {
                resources.Add(Resource(row, kind, name));
                continue;
            }

            var owner = resources[^1];
            Invariant.That(owner.Plural == name[..slash] && owner.Kind.ApiVersion == kind.ApiVersion);
            var bodyKind = row.TryGetProperty("group", out var group)
                ? kind with { Group = group.GetString()!, Version = row.GetProperty("version").GetString()! }
                : kind;
            var subresource = new SubresourceDescriptor(name[(slash + 1)..], bodyKind, Strings(row, "verbs"));
            resources[^1] = owner with { Subresources = owner.Subresources.Add(subresource) };
        }

        return resources;
    }

    private static ResourceDescriptor Resource(JsonElement row, GroupVersionKind kind, string plural) => new(
        kind,
        plural,
        row.GetProperty("singularName").GetString()!,
        row.GetProperty("namespaced").GetBoolean(),
        Strings(row, "shortNames"),
        Strings(row, "categories"),
        Strings(row, "verbs"),
        []);

    private static ImmutableArray<string> Strings(JsonElement row, string property) =>
        row.TryGetProperty(property, out var texts)
            ? [.. texts.EnumerateArray().Select(text => text.GetString()!)]
            : [];
}
