using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Jobs;

/// <summary>Takes the tracking finalizer off pods that a Job has let go of, and off deleted ones whose Job is gone: no
/// Job will count them any more, and they must be able to leave.</summary>
public sealed class OrphanRelease : IReconciler<Pod>
{
    public static string Name => "job-tracking-release";

    public static Interest Interest => Interest.In<Pod>(JobPods.IsTracked).WhenGone<Job>(PodsOf);

    public Plan Reconcile(Pod resource, World world)
    {
        var plan = new Plan();
        if (!JobPods.IsTracked(resource)) return plan;
        var owner = resource.Metadata.ControllerRef;
        if (owner?.Kind == Job.Resource.Kind.Kind)
        {
            // The cache of Jobs may be behind that of pods, so a Job that is not in it may be a new one. The garbage
            // collector asks the API, and deletes the pods of a Job that is gone.
            if (!resource.Metadata.IsBeingDeleted) return plan;
            if (world.Get<Job>(resource.Metadata.Namespace, owner.Name)?.Metadata.Uid == owner.Uid) return plan;
        }

        JobReconciler.Release(plan, resource);
        return plan;
    }

    private static IEnumerable<ObjectName> PodsOf(Job gone, World world) =>
        world.OwnedBy<Pod>(gone).Select(pod => new ObjectName(pod.Metadata.Namespace, pod.Metadata.Name));
}
