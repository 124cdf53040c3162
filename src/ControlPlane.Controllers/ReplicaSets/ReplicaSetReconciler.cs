using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Controllers.Nodes;

namespace ControlPlane.Controllers.ReplicaSets;

/// <summary>Maintains <c>spec.replicas</c> pods for each ReplicaSet.</summary>
public sealed class ReplicaSetReconciler : IReconciler<ReplicaSet>
{
    public static Interest Interest => Interest.For<ReplicaSet>().Owns<Pod>().Watches<Pod>(Adopters)
        .Watches<Node>(EarlyReplacement.OwnersOn<ReplicaSet>);

    public Plan Reconcile(ReplicaSet resource, World world)
    {
        var plan = new Plan();
        var status = new ReplicaManager(plan, world).Sync(resource, resource.Spec, resource.Status);
        return plan.SetStatus(resource, resource with { Status = status });
    }

    // Returns the ReplicaSets that could adopt an orphaned pod.
    private static IEnumerable<ObjectName> Adopters(Pod pod, World world)
    {
        if (pod.Metadata.ControllerRef is not null || pod.Metadata.Labels is null) return [];
        return world.All<ReplicaSet>(pod.Metadata.Namespace)
            .Where(set => set.Spec.Selector?.Matches(pod.Metadata.Labels) == true)
            .Select(set => new ObjectName(set.Metadata.Namespace, set.Metadata.Name));
    }
}
