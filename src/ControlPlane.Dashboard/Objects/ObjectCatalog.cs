using System.Collections.Immutable;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Objects;

/// <summary>The served kinds, and the objects that one page needs in addition to its snapshot.</summary>
public sealed record ObjectCatalog(ResourceRegistry Kinds)
{
    /// <summary>The objects that the viewer may list, for kinds that are not read from the snapshot.</summary>
    public ImmutableDictionary<ResourceDescriptor, IReadOnlyList<ResourceObject>> Lists { get; init; } = [];

    /// <summary>The apps in <see cref="Lists"/>, on the pages that show them.</summary>
    public ImmutableArray<AppRow> Apps { get; init; } = [];

    /// <summary>Null unless the page is that of an app.</summary>
    internal AppActivity? Activity { get; init; }

    /// <summary>Those of the page's app, newest first.</summary>
    internal IReadOnlyList<FailedDeployRow> FailedDeploys { get; init; } = [];

    /// <summary>The preferred version of each stored kind. Events are listed once, in the core group.</summary>
    public IEnumerable<ResourceDescriptor> Listable => Kinds.All
        .Where(kind => kind.Verbs.Contains("watch") && kind.Group != "events.k8s.io")
        .DistinctBy(kind => kind.QualifiedName);

    /// <summary>Returns whether a kind is read from the snapshot, which has the numerous and busy ones.</summary>
    public static bool IsFromSnapshot(ResourceDescriptor kind) => kind.Custom is not null || kind.QualifiedName
        is "pods" or "nodes" or "events" or "namespaces" or "queues.controlplane.dev" or "deployments.apps"
        or "replicasets.apps" or "statefulsets.apps" or "daemonsets.apps" or "jobs.batch" or "cronjobs.batch"
        or "workflows.controlplane.dev" or "workflowruns.controlplane.dev";

    public IEnumerable<ResourceObject> ObjectsOf(ResourceDescriptor kind, ClusterSnapshot cluster) =>
        Lists.TryGetValue(kind, out var list) ? list : cluster.ItemsOf(kind).Select(item => item.Object);

    /// <summary>Returns whether the viewer may list a kind in any namespace that the viewer knows.</summary>
    public static bool MayList(ResourceDescriptor kind, ClusterSnapshot cluster)
    {
        // Bounds the decisions that are checked again for each update of a page.
        const int NamespacesMax = 200;
        return cluster.May(new("list", kind, null)) || (kind.IsNamespaced
            && cluster.Namespaces.Take(NamespacesMax).Any(place => cluster.May(new("list", kind, place))));
    }

    /// <summary>Returns the key for a reference, or null if it is incomplete or its kind is not served.</summary>
    /// <param name="group">A group, or a group version such as <c>apps/v1</c>.</param>
    public ResourceKey? KeyOf(string group, string kind, string? @namespace, string? name)
    {
        group = group == "v1" ? "" : group.Split('/')[0];
        var resource = Kinds.All.FirstOrDefault(one => one.Kind.Kind == kind && one.Group == group);
        return resource is null || string.IsNullOrEmpty(name)
            || (resource.IsNamespaced && string.IsNullOrEmpty(@namespace))
            ? null : new(resource, resource.IsNamespaced ? @namespace : null, name);
    }

    /// <summary>Returns the plural with the kind's capitalization, such as <c>NetworkPolicies</c>.</summary>
    public static string TitleOf(ResourceDescriptor resource)
    {
        var kind = resource.Kind.Kind;
        var sameCount = kind.ToLowerInvariant().AsSpan().CommonPrefixLength(resource.Plural);
        return kind[..sameCount] + resource.Plural[sameCount..];
    }
}
