using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Controllers.Nodes;

namespace ControlPlane.Controllers.ReplicaSets;

/// <summary>
/// Maintains <c>spec.replicas</c> pods for each ReplicationController, in the same way as for a ReplicaSet.
/// </summary>
public sealed class ReplicationControllerReconciler : IReconciler<ReplicationController>
{
    public static string Name => "replication-controller";

    public static Interest Interest => Interest.For<ReplicationController>().Owns<Pod>().Watches<Pod>(Adopters)
        .Watches<Node>(EarlyReplacement.OwnersOn<ReplicationController>);

    public Plan Reconcile(ReplicationController resource, World world)
    {
        var plan = new Plan();
        var status = new ReplicaManager(plan, world).Sync(resource, resource.Spec.ToReplicaSet(), resource.Status);
        return plan.SetStatus(resource, resource with { Status = status });
    }

    // Returns the ReplicationControllers that could adopt an orphaned pod.
    private static IEnumerable<ObjectName> Adopters(Pod pod, World world)
    {
        if (pod.Metadata.ControllerRef is not null || pod.Metadata.Labels is null) return [];
        return world.All<ReplicationController>(pod.Metadata.Namespace)
            .Where(one => one.Spec.ToReplicaSet().Selector?.Matches(pod.Metadata.Labels) == true)
            .Select(one => new ObjectName(one.Metadata.Namespace, one.Metadata.Name));
    }
}
