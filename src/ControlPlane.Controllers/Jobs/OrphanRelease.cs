using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// Removes the tracking finalizer from pods that a Job has released, and from terminating pods whose Job no longer
/// exists. No Job will count them, so the finalizer would block their deletion forever.
/// </summary>
public sealed class OrphanRelease : IReconciler<Pod>
{
    public static string Name => "job-tracking-release";

    public static Interest Interest => Interest.For<Pod>(JobPods.IsTracked).WatchesDeletions<Job>(PodsOf);

    public Plan Reconcile(Pod resource, World world)
    {
        var plan = new Plan();
        if (!JobPods.IsTracked(resource)) return plan;
        var owner = resource.Metadata.ControllerRef;
        if (owner?.Kind == Job.Resource.Kind.Kind)
        {
            // The Job cache may lag behind the pod cache, so a missing Job may simply be new. The garbage collector
            // confirms with a live read and deletes the pods of a deleted Job.
            if (!resource.Metadata.IsBeingDeleted) return plan;
            if (world.Get<Job>(resource.Metadata.Namespace, owner.Name)?.Metadata.Uid == owner.Uid) return plan;
        }

        JobReconciler.Release(plan, resource);
        return plan;
    }

    private static IEnumerable<ObjectName> PodsOf(Job gone, World world) =>
        world.OwnedBy<Pod>(gone).Select(pod => new ObjectName(pod.Metadata.Namespace, pod.Metadata.Name));
}
