using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Actions;

/// <summary>Says what a deletion takes along.</summary>
internal static class DeletionEffect
{
    private const int NamesMax = 20;

    public static string Of(ResourceObject item, ClusterSnapshot cluster) => item.Resource.QualifiedName switch
    {
        "namespaces" => "Deletes everything in the namespace, including its Secrets and volume claims."
            + WorkloadsIn(item.Name, cluster),
        "customresourcedefinitions.apiextensions.k8s.io" =>
            "Deletes every object of this kind in the cluster, and what those own.",
        "nodes" => "Also deletes its pods. Pods that need its local volumes cannot start elsewhere.",
        "pods" => item.ToDocument().Items("metadata", "ownerReferences").Any()
            ? "Stops the pod. Its owner may replace it." : "Stops the pod. Nothing replaces it.",
        "persistentvolumeclaims" => "Also deletes its volume, unless that has the reclaim policy Retain.",
        "queues.controlplane.dev" => "New pods that name this queue cannot start.",
        "deployments.apps" or "replicasets.apps" or "statefulsets.apps" or "daemonsets.apps" or "jobs.batch" =>
            "Also deletes its pods.",
        "cronjobs.batch" => "Also deletes its Jobs and their pods, including running ones.",
        "workflows.controlplane.dev" => "Also deletes its runs and their Jobs, including running ones.",
        _ => "Also deletes the objects that it owns, if any.",
    };

    private static string WorkloadsIn(string space, ClusterSnapshot cluster)
    {
        var names = cluster.Workloads.Select(workload => workload.Item.Key).Where(key => key.Namespace == space)
            .Select(key => $"\n  {key.Resource.Kind.Kind.ToLowerInvariant()}/{key.Name}")
            .Order(StringComparer.Ordinal).ToList();
        if (names.Count == 0) return "";
        var more = names.Count > NamesMax ? $"\n  and {names.Count - NamesMax} more" : "";
        return $" Its workloads:{string.Concat(names.Take(NamesMax))}{more}";
    }
}
