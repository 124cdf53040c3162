using System.Text;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Planning;

/// <summary>Simulates the drain of a node.</summary>
public static class DrainPlanner
{
    /// <summary>
    /// Returns whether a drain moves the pod, that is, whether its controller recreates it on another node. DaemonSet
    /// pods are tied to their node, and a pod without a controller would be lost.
    /// </summary>
    public static bool IsMoved(Pod pod) => pod.IsAlive && pod.Metadata.ControllerRef is { } owner
        && owner.Kind != DaemonSet.Resource.Kind.Kind;

    /// <summary>Returns the predicted placement of each pod that a drain of the node would move.</summary>
    public static async Task<IReadOnlyList<PlannedPod>> PlanAsync(
        IResourceClient client, string node, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var stored = await PlacementPlanner.ReadAsync(client, cancellationToken);
        var cluster = stored.ConvertAll(
            item => item.Resource.Kind == Node.Resource.Kind && item.Name == node ? Cordoned(item) : item);
        var moves = cluster.Where(item => item.Resource.Kind == Pod.Resource.Kind && IsOn(item.As<Pod>(), node))
            .Select(pod => new ClusterChange(pod, ReplacementFor(pod)));
        return PlacementPlanner.Plan(cluster, [.. moves], now, ReplacementFor);
    }

    private static bool IsOn(Pod pod, string node) => pod.Spec.NodeName == node && IsMoved(pod);

    private static ResourceObject Cordoned(ResourceObject node)
    {
        var document = node.ToDocument();
        document.ObjectOrNew("spec")["unschedulable"] = true;
        return With(node, document.ToJsonString(), node.Uid);
    }

    // Returns the replacement that the pod's controller would create.
    private static ResourceObject ReplacementFor(ResourceObject pod)
    {
        var document = pod.ToDocument();
        document.Remove("status");
        document.ObjectOrNew("spec").Remove("nodeName");
        var uid = $"instead of {pod.Uid}";
        document.Metadata()["uid"] = uid;
        return With(pod, document.ToJsonString(), uid);
    }

    private static ResourceObject With(ResourceObject item, string json, string uid) => new(
        item.Resource, item.Namespace, item.Name, uid, item.ResourceVersion, Encoding.UTF8.GetBytes(json));
}
