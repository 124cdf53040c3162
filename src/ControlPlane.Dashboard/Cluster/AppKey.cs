using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Identifies an app, whose objects share a label.</summary>
public sealed record AppKey(string Namespace, string Name)
{
    public const string Label = AppLabels.App, ProcessLabel = AppLabels.Process;
    public const string ReleaseLabel = AppLabels.Release;
    public const string Route = "/apps/{namespace}/{name}";

    public string Address => $"/apps/{Namespace}/{Name}";

    /// <returns>Null if the path is not that of an app's page.</returns>
    public static AppKey? Find(string path) =>
        path.Split('/') is ["", "apps", { Length: > 0 } place, { Length: > 0 } name] ? new(place, name) : null;

    public IEnumerable<ClusterItem> Deployments(ClusterSnapshot cluster) => ItemsOf(Deployment.Resource, cluster);

    public IEnumerable<ClusterItem> ItemsOf(ResourceDescriptor kind, ClusterSnapshot cluster) =>
        cluster.ItemsOf(kind).Where(Owns).OrderBy(item => item.Key.Name, StringComparer.Ordinal);

    /// <summary>Returns the pods of the app's processes, newest first.</summary>
    public IEnumerable<Pod> Pods(ClusterSnapshot cluster) => Deployments(cluster)
        .SelectMany(item => cluster.PodsOf(item.Key)).OrderByDescending(pod => pod.Metadata.CreationTimestamp);

    private bool Owns(ClusterItem item) =>
        item.Key.Namespace == Namespace && item.Metadata.Labels?.GetValueOrDefault(Label) == Name;
}
