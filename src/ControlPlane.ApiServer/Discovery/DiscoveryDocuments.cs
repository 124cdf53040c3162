using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Discovery;

/// <summary>Builds the discovery documents in Kubernetes' four formats. Pure functions of the registry.</summary>
internal static class DiscoveryDocuments
{
    // The Kubernetes API version that this server implements. Clients use it for feature detection.
    private const string Minor = "34";

    private static string SystemName
    {
        get
        {
            if (OperatingSystem.IsWindows()) return "windows";
            return OperatingSystem.IsMacOS() ? "darwin" : "linux";
        }
    }

    private static string ArchitectureName =>
        RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? "arm64" : "amd64";

    public static JsonObject Version() => new()
    {
        ["major"] = "1",
        ["minor"] = Minor,
        ["gitVersion"] = $"v1.{Minor}.0+controlplane-{Product.Version}",
        ["gitCommit"] = "",
        ["gitTreeState"] = "clean",
        ["buildDate"] = "1970-01-01T00:00:00Z",
        ["goVersion"] = "",
        ["compiler"] = RuntimeInformation.FrameworkDescription,
        ["platform"] = $"{SystemName}/{ArchitectureName}",
    };

    /// <summary>The document at <c>/api</c>.</summary>
    /// <param name="address">This server's advertised address.</param>
    public static JsonObject CoreVersions(string address) => new()
    {
        ["kind"] = "APIVersions",
        ["versions"] = new JsonArray("v1"),
        ["serverAddressByClientCIDRs"] = new JsonArray(
            new JsonObject { ["clientCIDR"] = "0.0.0.0/0", ["serverAddress"] = address }),
    };

    /// <summary>The document at <c>/apis</c>.</summary>
    public static JsonObject Groups(ResourceRegistry registry) => new()
    {
        ["kind"] = "APIGroupList",
        ["apiVersion"] = "v1",
        ["groups"] = new JsonArray(
            [.. GroupNames(registry).Where(name => name.Length > 0).Select(name => (JsonNode)GroupOf(registry, name))]),
    };

    /// <summary>The document at <c>/apis/GROUP</c>, or null if the group is not served.</summary>
    public static JsonObject? Group(ResourceRegistry registry, string name)
    {
        if (name.Length == 0 || !registry.All.Any(resource => resource.Group == name)) return null;
        var group = GroupOf(registry, name);
        group.Insert(0, "kind", "APIGroup");
        group.Insert(1, "apiVersion", "v1");
        return group;
    }

    /// <summary>The document at <c>/api/v1</c> or <c>/apis/GROUP/VERSION</c>, or null if it is not served.</summary>
    public static JsonObject? Resources(ResourceRegistry registry, string group, string version)
    {
        var rows = new JsonArray();
        foreach (var resource in registry.All.Where(resource => resource.Group == group && resource.Version == version))
        {
            var row = new JsonObject
            {
                ["name"] = resource.Plural,
                ["singularName"] = resource.Singular,
                ["namespaced"] = resource.IsNamespaced,
                ["kind"] = resource.Kind.Kind,
                ["verbs"] = StringArray(resource.Verbs),
            };
            if (!resource.ShortNames.IsEmpty) row["shortNames"] = StringArray(resource.ShortNames);
            if (!resource.Categories.IsEmpty) row["categories"] = StringArray(resource.Categories);
            if (resource.Verbs.Contains("watch")) row["storageVersionHash"] = StorageVersionHash(resource);
            rows.Add((JsonNode)row);
            foreach (var subresource in resource.Subresources)
            {
                var child = new JsonObject
                {
                    ["name"] = $"{resource.Plural}/{subresource.Name}",
                    ["singularName"] = "",
                    ["namespaced"] = resource.IsNamespaced,
                };
                if (subresource.Kind.ApiVersion != resource.Kind.ApiVersion)
                {
                    child["group"] = subresource.Kind.Group;
                    child["version"] = subresource.Kind.Version;
                }

                child["kind"] = subresource.Kind.Kind;
                child["verbs"] = StringArray(subresource.Verbs);
                rows.Add((JsonNode)child);
            }
        }

        if (rows.Count == 0) return null;
        return new JsonObject
        {
            ["kind"] = "APIResourceList",
            ["apiVersion"] = "v1",
            ["groupVersion"] = group.Length == 0 ? version : $"{group}/{version}",
            ["resources"] = rows,
        };
    }

    /// <summary>The aggregated discovery document.</summary>
    /// <param name="isCore">True for the core group (<c>/api</c>), false for all others (<c>/apis</c>).</param>
    /// <param name="version"><c>v2</c> or <c>v2beta1</c>.</param>
    public static JsonObject Aggregated(ResourceRegistry registry, bool isCore, string version)
    {
        var items = new JsonArray();
        foreach (var group in GroupNames(registry).Where(name => name.Length == 0 == isCore))
        {
            var metadata = new JsonObject { ["creationTimestamp"] = null };
            if (group.Length > 0) metadata.Insert(0, "name", group);
            items.Add((JsonNode)new JsonObject
            {
                ["metadata"] = metadata,
                ["versions"] = new JsonArray(
                    [.. VersionsOf(registry, group).Select(served => (JsonNode)AggregatedVersion(
                        registry, group, served))]),
            });
        }

        return new JsonObject
        {
            ["kind"] = "APIGroupDiscoveryList",
            ["apiVersion"] = $"apidiscovery.k8s.io/{version}",
            ["metadata"] = new JsonObject(),
            ["items"] = items,
        };
    }

    /// <summary>The group versions that have schemas: <c>api/v1</c>, <c>apis/batch/v1</c>.</summary>
    public static IEnumerable<(string Group, string Version, string Path)> GroupVersions(ResourceRegistry registry) =>
        registry.All
        .Select(resource => (resource.Group, resource.Version, resource.BasePath[1..]))
        .Distinct();

    /// <summary>The document at <c>/</c>, which lists the server's paths.</summary>
    public static JsonObject Paths(ResourceRegistry registry)
    {
        var paths = new SortedSet<string>(StringComparer.Ordinal)
        {
            "/api", "/apis", "/healthz", "/healthz/ping", "/livez", "/livez/ping", "/metrics", "/openapi/v2",
            "/openapi/v3", "/readyz", "/readyz/ping", "/readyz/store", "/version",
        };
        foreach (var (group, _, path) in GroupVersions(registry))
        {
            paths.Add("/" + path);
            if (group.Length > 0) paths.Add("/apis/" + group);
        }

        return new JsonObject { ["paths"] = StringArray(paths) };
    }

    // Computed as in kube-apiserver. Clients compare it to detect a change of storage version. Resources that cannot be
    // watched are not stored, so they have no hash.
    private static string StorageVersionHash(ResourceDescriptor resource) =>
        Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(
            $"{resource.Group}/{resource.Version}/{resource.Kind.Kind}")).AsSpan(0, 8));

    private static JsonObject AggregatedVersion(ResourceRegistry registry, string group, string version)
    {
        var rows = new JsonArray();
        foreach (var resource in registry.All.Where(resource => resource.Group == group && resource.Version == version))
        {
            var row = new JsonObject
            {
                ["resource"] = resource.Plural,
                ["responseKind"] = KindOf(resource.Kind, resource.Kind),
                ["scope"] = resource.IsNamespaced ? "Namespaced" : "Cluster",
                ["singularResource"] = resource.Singular,
                ["verbs"] = StringArray(resource.Verbs),
            };
            if (!resource.ShortNames.IsEmpty) row["shortNames"] = StringArray(resource.ShortNames);
            if (!resource.Categories.IsEmpty) row["categories"] = StringArray(resource.Categories);
            if (!resource.Subresources.IsEmpty)
            {
                row["subresources"] = new JsonArray(
                    [.. resource.Subresources.Select(subresource => (JsonNode)new JsonObject
                {
                    ["subresource"] = subresource.Name,
                    ["responseKind"] = KindOf(subresource.Kind, resource.Kind),
                    ["verbs"] = StringArray(subresource.Verbs),
                })]);
            }

            rows.Add((JsonNode)row);
        }

        return new JsonObject { ["version"] = version, ["resources"] = rows, ["freshness"] = "Current" };
    }

    // Group and version are set only if they differ from the enclosing ones.
    private static JsonObject KindOf(GroupVersionKind kind, GroupVersionKind enclosing)
    {
        var isSame = kind.ApiVersion == enclosing.ApiVersion;
        return new JsonObject
        {
            ["group"] = isSame ? "" : kind.Group,
            ["version"] = isSame ? "" : kind.Version,
            ["kind"] = kind.Kind,
        };
    }

    private static JsonObject GroupOf(ResourceRegistry registry, string name)
    {
        var versions = VersionsOf(registry, name).Select(
            version =>
                (JsonNode)new JsonObject { ["groupVersion"] = $"{name}/{version}", ["version"] = version }).ToArray();
        return new JsonObject
        {
            ["name"] = name,
            ["versions"] = new JsonArray(versions),
            ["preferredVersion"] = versions[0].DeepClone(),
        };
    }

    private static IEnumerable<string> GroupNames(ResourceRegistry registry) =>
        registry.All.Select(resource => resource.Group).Distinct();

    // Sorted by priority, with the preferred version first.
    private static IEnumerable<string> VersionsOf(ResourceRegistry registry, string group) =>
        registry.All.Where(resource => resource.Group == group).Select(resource => resource.Version).Distinct()
            .Order(VersionPriority.Instance);

    private static JsonArray StringArray(IEnumerable<string> texts) => new([.. texts.Select(text => (JsonNode)text)]);
}
