using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Controllers.Ownership;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// Runs a Job's pods until enough have succeeded or too many have failed, counts each exactly once, and reports the
/// outcome.
/// </summary>
public sealed class JobReconciler : IReconciler<Job>
{
    // Batches pods that become ready or finish together into one status write. The delay is too short for users to
    // notice.
    private static readonly TimeSpan DebounceInterval = TimeSpan.FromMilliseconds(100);

    private const string ControllerName = "kubernetes.io/job-controller";

    public static Interest Interest => Interest.For<Job>().Owns<Pod>(DebounceInterval).Watches<Pod>(Adopters)
        .Watches<PodGroup>();

    public Plan Reconcile(Job resource, World world)
    {
        // For a Job managed by an external controller, only the TTL after finishing applies, as in Kubernetes.
        var isOurs = resource.Spec.ManagedBy is null or "" or ControllerName;
        if (!isOurs && !resource.IsFinished) return new();
        if (resource.IsFinished)
        {
            return SyncFinished(resource, isOurs ? [.. world.OwnedBy<Pod>(resource)] : [], world.Now);
        }

        if (resource.Metadata.IsBeingDeleted) return SyncTerminating(resource, [.. world.OwnedBy<Pod>(resource)]);

        // OrphanRelease removes the finalizer of a released pod. The server gives every Job a selector.
        var plan = new Plan();
        var pods = resource.Spec.Selector is not { } selector
            ? [.. world.OwnedBy<Pod>(resource)]
            : ControllerRefs.Claim<Job, Pod>(plan, world, resource, selector, mayAdopt: true, _ => true, Track);
        return new JobSync(plan, resource, pods, world).Decide();
    }

    // A finished pod without the finalizer may have been counted already.
    private static void Track(Pod adopted, JsonObject metadata)
    {
        if (adopted.IsFinished || JobPods.IsTracked(adopted)) return;
        metadata["finalizers"] = new JsonArray(
            [.. (adopted.Metadata.Finalizers ?? []).Select(name => (JsonNode)name), JobPods.TrackingFinalizer]);
    }

    private static IEnumerable<ObjectName> Adopters(Pod pod, World world)
    {
        if (pod.Metadata.ControllerRef is not null || pod.Metadata.Labels is null) return [];
        return world.All<Job>(pod.Metadata.Namespace)
            .Where(job => !job.IsFinished && job.Spec.Selector?.Matches(pod.Metadata.Labels) == true)
            .Select(job => new ObjectName(job.Metadata.Namespace, job.Metadata.Name));
    }

    private static Plan SyncFinished(Job job, List<Pod> pods, DateTimeOffset now)
    {
        var plan = new Plan();
        foreach (var pod in pods.Where(JobPods.IsTracked)) Release(plan, pod);
        if (job.Spec.TtlSecondsAfterFinished is not { } seconds || job.Metadata.IsBeingDeleted) return plan;

        var end = job.Status.Conditions.First(condition => condition is { IsTrue: true, Type: "Complete" or "Failed" });
        var left = Saturating.Add(end.LastTransitionTime ?? now, Saturating.Seconds(seconds)) - now;
        if (left > TimeSpan.Zero) return plan.RequeueAfter(left);

        // The cache may lack that the user has just raised the time to live.
        return plan.DeleteUnchanged(job, DeletePropagation.Foreground);
    }

    // The Job is being deleted, so its counts no longer matter. Remove the finalizers so that the pods can be deleted.
    private static Plan SyncTerminating(Job job, List<Pod> pods)
    {
        var plan = new Plan();
        foreach (var pod in pods.Where(JobPods.IsTracked)) Release(plan, pod);
        var active = pods.Where(pod => pod.IsAlive).ToList();
        return plan.SetStatus(job, job with
        {
            Status = job.Status with
            {
                Active = active.Count,
                Ready = active.Count(pod => pod.IsReady),
                Terminating = pods.Count(pod => pod.Metadata.IsBeingDeleted && !pod.IsFinished),
            },
        });
    }

    /// <summary>Removes the tracking finalizer from a pod. A rejection affects no other step.</summary>
    internal static void Release(Plan plan, Pod pod) =>
        plan.Independently($"release/{pod.Metadata.Name}", () => RemoveFinalizer(plan, pod));

    internal static void RemoveFinalizer(Plan plan, Pod pod)
    {
        var others = new JsonArray();
        foreach (var finalizer in pod.Metadata.Finalizers ?? [])
        {
            if (finalizer != JobPods.TrackingFinalizer) others.Add((JsonNode)finalizer);
        }

        plan.Patch(pod,
            new JsonObject { ["metadata"] = new JsonObject { ["finalizers"] = others.Count == 0 ? null : others } });
    }
}
