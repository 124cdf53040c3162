using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Controllers.Workflows;

/// <summary>Removes the finalizer from a step's Job once no run waits for its result.</summary>
public sealed class StepRelease : IReconciler<Job>
{
    public static string Name => "step-tracking-release";

    // With waitForCache, a run that is missing has been deleted, and is not just newer than the cache.
    public static Interest Interest => Interest.For<Job>(IsTracked).Watches<WorkflowRun>(JobsOf, waitForCache: true);

    public Plan Reconcile(Job resource, World world)
    {
        if (!IsTracked(resource) || IsAwaited(resource, world)) return new();
        return Release(resource);
    }

    internal static Plan Release<T>(T resource) where T : class, IResource<T>
    {
        var others = resource.Metadata.Finalizers!.Value.Where(name => name != StepJobs.Finalizer);
        var metadata = new JsonObject { ["finalizers"] = new JsonArray([.. others.Select(name => (JsonNode)name)]) };
        return new Plan().Patch(resource, new() { ["metadata"] = metadata });
    }

    internal static bool IsTracked(Job job) => job.Metadata.Finalizers?.Contains(StepJobs.Finalizer) == true;

    private static bool IsAwaited(Job job, World world) => job.Metadata.ControllerRef is { } owner
        && world.Get<WorkflowRun>(job.Metadata.Namespace, owner.Name) is { Metadata.IsBeingDeleted: false } run
        && run.Metadata.Uid == owner.Uid
        && run.Status.Steps.Concat(run.Status.Items).Any(step => step.Job == job.Metadata.Name && !step.HasEnded);

    private static IEnumerable<ObjectName> JobsOf(WorkflowRun run) => run.Status.Steps.Concat(run.Status.Items)
        .Select(step => step.Job).OfType<string>().Select(name => new ObjectName(run.Metadata.Namespace, name));
}
