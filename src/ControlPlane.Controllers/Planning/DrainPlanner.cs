using System.Text;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;

namespace ControlPlane.Controllers.Planning;

/// <summary>Says what a drain of a node would do, without doing it.</summary>
public static class DrainPlanner
{
    /// <summary>Whether a drain moves a pod: its controller makes it anew on another node. Pods of a DaemonSet belong
    /// to their node, and a pod without a controller would be lost.</summary>
    public static bool IsMoved(Pod pod) => pod.IsAlive && pod.Metadata.ControllerRef is { } owner
        && owner.Kind != DaemonSet.Resource.Kind.Kind;

    /// <summary>The places that the pods of a node would go to; one answer for each pod that a drain moves.</summary>
    public static async Task<IReadOnlyList<PlannedPod>> PlanAsync(
        IResourceClient client, string node, CancellationToken cancellationToken)
    {
        var (staying, moved) = (new List<ResourceObject>(), new List<ResourceObject>());
        foreach (var item in await PlacementPlanner.ReadAsync(client, cancellationToken))
        {
            if (item.Resource.Kind == Node.Resource.Kind && item.Name == node) staying.Add(Closed(item));
            else if (item.Resource.Kind == Pod.Resource.Kind && IsOn(item.As<Pod>(), node)) moved.Add(Unplaced(item));
            else staying.Add(item);
        }

        return PlacementPlanner.Plan(staying, moved);
    }

    private static bool IsOn(Pod pod, string node) => pod.Spec.NodeName == node && IsMoved(pod);

    private static ResourceObject Closed(ResourceObject node)
    {
        var document = node.ToDocument();
        document.ObjectOrNew("spec")["unschedulable"] = true;
        return With(node, document.ToJsonString(), node.Uid);
    }

    // The pod that its controller would make in its place.
    private static ResourceObject Unplaced(ResourceObject pod)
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
