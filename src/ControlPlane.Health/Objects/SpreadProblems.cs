using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the workloads whose replicas all run on one node, although another has room for one.</summary>
internal static class SpreadProblems
{
    // This many workloads are compared with all nodes. To bound the cost, the others are compared with this many.
    private const int FullSearchesMax = 100, NodesComparedMax = 100;

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster) => cluster.Workloads.Where(IsAtRisk)
        .Select((workload, index) =>
            Diagnose(cluster, workload, index < FullSearchesMax ? cluster.Nodes.Length : NodesComparedMax))
        .OfType<ClusterProblem>();

    /// <summary>Whether all replicas share a node by chance, whether or not another has room.</summary>
    public static bool IsAtRisk(WorkItem workload)
    {
        if (!IsOnOneNode(workload)) return false;

        // With rules of its own, a pod is where its author wants it.
        var pod = NewestOf(workload).Pod!;
        return Spreading.AppliesTo(pod) && pod.Spec.Affinity is null && !IsPinned(workload);
    }

    private static ClusterItem NewestOf(WorkItem workload) =>
        workload.PodItems.Where(item => item.NodeName is not null).MaxBy(item => item.Created)!;

    // A workload that is starting, rolling out or failing has either no problem yet, or a worse one.
    private static bool IsOnOneNode(WorkItem workload)
    {
        if (workload.Item.View is not (Deployment or StatefulSet)) return false;
        var (ready, wanted) = workload.Progress;
        if (wanted < 2 || ready < wanted) return false;
        var nodes = workload.PodItems.Select(pod => pod.NodeName).OfType<string>();
        return nodes.Distinct().Take(2).Count() == 1;
    }

    private static ClusterProblem? Diagnose(ClusterSnapshot cluster, WorkItem workload, int nodesMax)
    {
        var newest = NewestOf(workload);
        var pod = newest.Pod!;
        if (cluster.Find(new(Node.Resource, null, newest.NodeName!))?.View is not Node current) return null;
        var other = cluster.Nodes.Take(nodesMax).FirstOrDefault(node => HasRoom(cluster, node, newest, current));
        if (other is null || CureOf(cluster, workload, pod, other) is not { } cure) return null;
        var reason = $"All {workload.Progress.Wanted} replicas run on {newest.NodeName}, so they fail with it. "
            + $"{other.Metadata.Name} has room for one.";
        return new ClusterProblem(workload.Item.Key, ProblemRank.AtRisk, "runs on a single node", reason, null, cure,
            pod.Metadata.CreationTimestamp);
    }

    private static bool IsPinned(WorkItem workload)
    {
        var template = workload.Item.View is Deployment deployment
            ? deployment.Spec.Template
            : ((StatefulSet)workload.Item.View).Spec.Template;
        return !string.IsNullOrEmpty(template.Spec.NodeName);
    }

    private static bool HasRoom(ClusterSnapshot cluster, Node node, ClusterItem replica, Node current)
    {
        if (node.Metadata.Name == replica.NodeName || !node.IsReady || node.Spec.Unschedulable) return false;
        var spec = replica.Pod!.Spec;
        var labels = node.Metadata.Labels;
        var isSelected = spec.NodeSelector?.All(wanted => labels?.GetValueOrDefault(wanted.Key) == wanted.Value);
        if (isSelected == false) return false;
        if (node.Spec.Taints.Any(Repels)) return false;
        var use = cluster.UseOf(node);
        return (use.Allocatable - use.Requested).Covers(replica.Requests);

        // A soft taint that both nodes have does not make the scheduler prefer either.
        bool Repels(Taint taint) => !spec.Tolerations.Any(one => one.Tolerates(taint))
            && (taint.Effect != "PreferNoSchedule"
                || !current.Spec.Taints.Any(own => own.Key == taint.Key && own.Effect == taint.Effect));
    }

    // Returns null if the pod's volumes tie it to its node for good.
    private static string? CureOf(ClusterSnapshot cluster, WorkItem workload, Pod pod, Node other)
    {
        var key = workload.Item.Key;
        var claims = pod.Spec.Volumes.Select(one => one.PersistentVolumeClaim?.ClaimName).OfType<string>().ToList();
        if (claims.Count == 0) return $"kubectl -n {key.Namespace} rollout restart {key.Resource.Singular}/{key.Name}";

        // Only a StatefulSet's replica has a claim to itself.
        if (claims is not [var claim]) return null;
        if (!claim.EndsWith($"-{pod.Metadata.Name}", StringComparison.Ordinal)) return null;
        var found = cluster.Find(new(PersistentVolumeClaim.Resource, key.Namespace, claim))?.View;
        var className = (found as PersistentVolumeClaim)?.Spec.StorageClassName ?? "";
        return cluster.Find(new(StorageClass.Resource, null, className))?.View
            is StorageClass { Provisioner: StorageClass.Local }
            ? $"controlplane volume move -n {key.Namespace} {claim} --node {other.Metadata.Name}"
            : null;
    }
}
