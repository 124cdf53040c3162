using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Discovery;

/// <summary>A group version that an aggregated API server serves.</summary>
/// <param name="Resources">Its APIResourceList as JSON, or null if the server is unavailable.</param>
/// <param name="OpenApiUrl">The path and query of its OpenAPI v3 document, or null.</param>
internal sealed record RemoteApi(
    string Group, string Version, long GroupPriority, long VersionPriority, string? Resources, string? OpenApiUrl);

/// <summary>Adds aggregated APIs to the documents of <see cref="DiscoveryDocuments"/>, which it modifies.</summary>
internal static class RemoteDiscovery
{
    // The versionPriority of the APIService that Kubernetes registers for a CRD.
    private const long LocalVersionPriority = 100;

    /// <summary>Extends the document at <c>/apis</c>.</summary>
    public static JsonObject AddToGroups(JsonObject document, ImmutableArray<RemoteApi> apis)
    {
        var groups = document["groups"]!.AsArray();
        foreach (var remote in ByGroup(apis))
        {
            var group = groups.FirstOrDefault(one => one.Text("name") == remote.Key)?.AsObject();
            if (group is null) groups.Add((JsonNode)(group = new() { ["name"] = remote.Key }));
            AddVersions(group, remote);
        }

        return document;
    }

    /// <summary>Extends the document at <c>/apis/GROUP</c>, which is null for a group that is not served.</summary>
    public static JsonObject? AddToGroup(JsonObject? document, string name, ImmutableArray<RemoteApi> apis)
    {
        if (ByGroup(apis).FirstOrDefault(group => group.Key == name) is not { } remote) return document;
        document ??= new() { ["kind"] = "APIGroup", ["apiVersion"] = "v1", ["name"] = name };
        AddVersions(document, remote);
        return document;
    }

    /// <summary>Extends the aggregated discovery document at <c>/apis</c>.</summary>
    public static JsonObject AddToAggregated(JsonObject document, ImmutableArray<RemoteApi> apis)
    {
        var groups = document["items"]!.AsArray();
        foreach (var remote in ByGroup(apis))
        {
            var group = groups.FirstOrDefault(one => one.Text("metadata", "name") == remote.Key)?.AsObject();
            if (group is null)
            {
                group = new() { ["metadata"] = new JsonObject { ["name"] = remote.Key } };
                groups.Add((JsonNode)group);
            }

            MergeVersions(group, remote, api => api.Resources is null
                ? new() { ["version"] = api.Version, ["freshness"] = "Stale" }
                : new() { ["version"] = api.Version, ["resources"] = ResourcesOf(api), ["freshness"] = "Current" });
        }

        return document;
    }

    /// <summary>Extends the document at <c>/</c>.</summary>
    public static JsonObject AddToPaths(JsonObject document, ImmutableArray<RemoteApi> apis)
    {
        var added = apis.SelectMany(api => (string[])[$"/apis/{api.Group}", $"/apis/{api.Group}/{api.Version}"]);
        document.SetTexts("paths", [.. document.Texts("paths").Union(added).Order(StringComparer.Ordinal)]);
        return document;
    }

    /// <summary>Extends the document at <c>/openapi/v3</c>.</summary>
    public static JsonObject AddToSchemaIndex(JsonObject document, ImmutableArray<RemoteApi> apis)
    {
        foreach (var api in apis)
        {
            var paths = document.ObjectOrNew("paths");
            var key = $"apis/{api.Group}/{api.Version}";
            if (api.OpenApiUrl is null) paths.Remove(key);
            else paths[key] = new JsonObject { ["serverRelativeURL"] = api.OpenApiUrl };
        }

        return document;
    }

    private static IEnumerable<IGrouping<string, RemoteApi>> ByGroup(ImmutableArray<RemoteApi> apis) =>
        apis.GroupBy(api => api.Group).OrderByDescending(group => group.Max(api => api.GroupPriority))
            .ThenBy(group => group.Key, StringComparer.Ordinal);

    private static void AddVersions(JsonObject group, IEnumerable<RemoteApi> remote)
    {
        MergeVersions(
            group, remote, api => new() { ["groupVersion"] = $"{api.Group}/{api.Version}", ["version"] = api.Version });
        group["preferredVersion"] = group["versions"]![0]!.DeepClone();
    }

    private static void MergeVersions(JsonObject group, IEnumerable<RemoteApi> remote, Func<RemoteApi, JsonObject> show)
    {
        var local = group.Items("versions").Select(one => (Entry: one.DeepClone(), Priority: LocalVersionPriority));
        group["versions"] = new JsonArray(
        [
            .. remote.Select(api => (Entry: (JsonNode)show(api), Priority: api.VersionPriority)).Concat(local)
                .DistinctBy(one => one.Entry.Text("version")).OrderByDescending(one => one.Priority)
                .ThenBy(one => one.Entry.Text("version"), VersionPriority.Instance).Select(one => one.Entry),
        ]);
    }

    // Converts an APIResourceList, in which subresources are rows of their own.
    private static JsonArray ResourcesOf(RemoteApi api)
    {
        var resources = new OrderedDictionary<string, JsonObject>(StringComparer.Ordinal);
        foreach (var row in JsonNode.Parse(api.Resources!).Items("resources").OrderBy(
            one => one.Text("name").Contains('/')))
        {
            var names = row.Text("name").Split('/', 2);
            if (!resources.TryGetValue(names[0], out var resource))
            {
                // Metrics APIs list subresources without their resource, which then has an empty kind.
                var own = names.Length == 1 ? row : [];
                resources[names[0]] = resource = new()
                {
                    ["resource"] = names[0],
                    ["responseKind"] = KindOf(own),
                    ["scope"] = row.Flag("namespaced") == true ? "Namespaced" : "Cluster",
                    ["singularResource"] = own.Text("singularName"),
                    ["verbs"] = VerbsOf(own),
                };
                resource.SetTexts("shortNames", own.Texts("shortNames"));
                resource.SetTexts("categories", own.Texts("categories"));
            }

            if (names.Length == 1) continue;
            resource.Default("subresources", new JsonArray());
            resource["subresources"]!.AsArray().Add((JsonNode)new JsonObject
            {
                ["subresource"] = names[1],
                ["responseKind"] = KindOf(row),
                ["verbs"] = VerbsOf(row),
            });
        }

        return new([.. resources.Values]);
    }

    private static JsonObject KindOf(JsonObject row) =>
        new() { ["group"] = row.Text("group"), ["version"] = row.Text("version"), ["kind"] = row.Text("kind") };

    private static JsonArray VerbsOf(JsonObject row) => new([.. row.Texts("verbs").Select(verb => (JsonNode)verb)]);
}
