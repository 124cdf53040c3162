using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Applying;

/// <summary>What identifies an object in every API version.</summary>
/// <param name="Namespace">Empty for a cluster-scoped object.</param>
internal readonly record struct ObjectIdentity(string Group, string Kind, string Namespace, string Name)
{
    public static ObjectIdentity Of(ResourceObject item) =>
        new(item.Resource.Group, item.Resource.Kind.Kind, item.Namespace ?? "", item.Name);

    /// <summary>Assumes that a custom kind is namespaced, because its definition may not exist yet.</summary>
    public static ObjectIdentity Of(ManifestItem manifest, string defaultNamespace)
    {
        var place = manifest.Namespace.Length > 0 ? manifest.Namespace : defaultNamespace;
        if (KindTable.Served.TryFind(manifest.Kind, out var resource) && !resource.IsNamespaced) place = "";
        return new(manifest.Kind.Group, manifest.Kind.Kind, place, manifest.Name);
    }
}

/// <summary>Decides the order of an apply, and of its dry run.</summary>
internal static class ApplyOrder
{
    /// <summary>Returns each object once, after those that it depends on.</summary>
    /// <exception cref="ManifestException">Two manifests define one object differently.</exception>
    public static async Task<List<ManifestItem>> OfAsync(
        IResourceClient client, IEnumerable<ManifestItem> manifests, string @namespace, CancellationToken stop)
    {
        var ordered = Manifests.Ordered(Distinct(manifests, @namespace)).ToList();
        foreach (var autoscaler in ordered.FindAll(manifest => manifest.Kind.Kind == "HorizontalPodAutoscaler"))
        {
            // The server keeps the count of a workload that loses `replicas` only if its autoscaler exists. One that
            // precedes a new workload would report the missing target.
            var reference = autoscaler.Body.At("spec", "scaleTargetRef");
            var place = ObjectIdentity.Of(autoscaler, @namespace).Namespace;
            var index = ordered.FindIndex(manifest => manifest.Kind.Kind == reference.Text("kind")
                && manifest.Name == reference.Text("name")
                && ObjectIdentity.Of(manifest, @namespace).Namespace == place);
            if (index < 0 || index > ordered.IndexOf(autoscaler)) continue;
            if (!await IsHandedOverAsync(client, ordered[index], place, stop)) continue;
            ordered.Remove(autoscaler);
            ordered.Insert(index, autoscaler);
        }

        return ordered;
    }

    private static async Task<bool> IsHandedOverAsync(
        IResourceClient client, ManifestItem workload, string @namespace, CancellationToken stop)
    {
        if (workload.Body.At("spec", "replicas") is not null || workload.Name.Length == 0) return false;
        if (!KindTable.Served.TryFind(workload.Kind, out var resource)) return false;
        try
        {
            return await client.FindAsync(new ResourceKey(resource, @namespace, workload.Name), stop) is not null;
        }
        catch (ApiException denial) when (denial.Status.Code == 403)
        {
            // The apply reports it, with the file and line.
            return false;
        }
    }

    // Published manifests often repeat their Namespace in each file, which leaves no doubt about the result.
    private static IEnumerable<ManifestItem> Distinct(IEnumerable<ManifestItem> manifests, string @namespace)
    {
        var known = new Dictionary<ObjectIdentity, ManifestItem>();
        foreach (var manifest in manifests)
        {
            var identity = ObjectIdentity.Of(manifest, @namespace);
            if (manifest.Name.Length == 0 || known.TryAdd(identity, manifest)) yield return manifest;
            else if (!JsonNode.DeepEquals(known[identity].Body, manifest.Body))
            {
                throw new ManifestException(manifest.Document.File, manifest.Document.Line, 0,
                    $"{identity.Kind} \"{identity.Name}\" is also defined at {known[identity].Location}",
                    "remove or rename one of them");
            }
        }
    }
}
