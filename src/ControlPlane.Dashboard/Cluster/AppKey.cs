using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Identifies an app, whose objects share a label.</summary>
public sealed record AppKey(string Namespace, string Name)
{
    public const string Label = AppLabels.App, ProcessLabel = AppLabels.Process;
    public const string ReleaseLabel = AppLabels.Release;
    public const string Route = "/apps/{namespace}/{name}";

    public string Address => $"/apps/{Namespace}/{Name}";

    /// <summary>What the app's log and charts need.</summary>
    internal ViewerPermission LogPermission => new("get", Pod.Resource, Namespace, Subresource: "log");

    /// <returns>Null if the path is not that of an app's page.</returns>
    public static AppKey? Find(string path) =>
        path.Split('/') is ["", "apps", { Length: > 0 } place, { Length: > 0 } name] ? new(place, name) : null;

    public IEnumerable<ClusterItem> Deployments(ClusterSnapshot cluster) => ItemsOf(Deployment.Resource, cluster);

    public IEnumerable<ClusterItem> ItemsOf(ResourceDescriptor kind, ClusterSnapshot cluster) =>
        cluster.ItemsOf(kind).Where(Owns).OrderBy(item => item.Key.Name, StringComparer.Ordinal);

    internal AppHealth HealthIn(ClusterSnapshot cluster) => AppHealth.Of(cluster, Namespace, Name);

    private bool Owns(ClusterItem item) =>
        item.Key.Namespace == Namespace && item.Metadata.Labels?.GetValueOrDefault(Label) == Name;
}
