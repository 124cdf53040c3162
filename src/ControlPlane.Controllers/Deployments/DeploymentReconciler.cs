using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Controllers.Ownership;

namespace ControlPlane.Controllers.Deployments;

/// <summary>
/// Maintains one ReplicaSet per template of each Deployment and moves replicas from old sets to the current one
/// according to the strategy.
/// </summary>
public sealed class DeploymentReconciler : IReconciler<Deployment>
{
    public static Interest Interest => Interest.For<Deployment>()
        .Owns<ReplicaSet>()
        .Watches<ReplicaSet>(Adopters)
        // The strategy Recreate and stop-first wait until the last old pod has been removed.
        .WatchesDeletions<Pod>(DeploymentOf);

    public Plan Reconcile(Deployment resource, World world)
    {
        var plan = new Plan();
        var mayScale = ControllerRefs.TryClaim<Deployment, ReplicaSet>(
            plan, world, resource, resource.Spec.Selector, _ => true, out var sets);
        var sync = new DeploymentSync(plan, resource, sets, world);
        if (mayScale) sync.Decide();
        else sync.UpdateCounts();
        if (Singletons.IsExclusive(resource.Spec.Strategy)) MarkSingletons(plan, sets, world);
        return plan;
    }

    // Admission marks new pods. These are older than the strategy, or were admitted by an earlier release.
    private static void MarkSingletons(Plan plan, IEnumerable<ReplicaSet> sets, World world)
    {
        foreach (var pod in sets.SelectMany(world.OwnedBy<Pod>))
        {
            if (!pod.IsAlive || Singletons.MustNotRunTwice(pod)) continue;
            var annotations = new JsonObject { [Singletons.Annotation] = "true" };
            var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
            plan.Independently($"mark {pod.Metadata.Uid}", () => plan.Patch(pod, patch, unconditional: true));
        }
    }

    private static IEnumerable<ObjectName> Adopters(ReplicaSet set, World world)
    {
        if (set.Metadata.ControllerRef is not null || set.Metadata.Labels is null) return [];
        return world.All<Deployment>(set.Metadata.Namespace)
            .Where(deployment => deployment.Spec.Selector?.Matches(set.Metadata.Labels) == true)
            .Select(deployment => new ObjectName(deployment.Metadata.Namespace, deployment.Metadata.Name));
    }

    private static IEnumerable<ObjectName> DeploymentOf(Pod gone, World world)
    {
        if (gone.Metadata.ControllerRef is not { Kind: "ReplicaSet" } owner) return [];
        var deployment = world.Get<ReplicaSet>(gone.Metadata.Namespace, owner.Name)?.Metadata.ControllerRef;
        return deployment is { Kind: "Deployment" } ? [new(gone.Metadata.Namespace, deployment.Name)] : [];
    }
}
