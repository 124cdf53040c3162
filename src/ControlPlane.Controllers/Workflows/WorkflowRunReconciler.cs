using ControlPlane.Api.Control;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Workflows;

/// <summary>
/// Records the results of a run's Jobs, and starts the steps that the recorded results release. Each step runs once per
/// attempt, whenever the leader changes (ADR 107).
/// </summary>
public sealed class WorkflowRunReconciler : IReconciler<WorkflowRun>
{
    private const string UpstreamFailed = "UpstreamFailed";
    private const int MessageLengthMax = 500;

    public static Interest Interest => Interest.For<WorkflowRun>().Owns<Job>();

    public Plan Reconcile(WorkflowRun resource, World world)
    {
        var plan = new Plan();
        if (resource.IsFinished || resource.Metadata.IsBeingDeleted) return plan;
        var steps = StepOrder.Layers(resource.Spec.Steps).SelectMany(layer => layer).ToList();
        var recorded = resource.Status.Steps.DistinctBy(step => step.Name).ToDictionary(step => step.Name);
        var isPlanned = resource.Status.Attempt == resource.Spec.Attempt
            && steps.All(step => recorded.ContainsKey(step.Name));
        var results = isPlanned ? steps.ConvertAll(Advance) : BeginAttempt(resource, steps, recorded);
        var failed = results.FindAll(step => step.Phase == "Failed");
        var isFinished = results.All(step => step.HasEnded);
        var problems = failed.Concat(results.Where(step => step is { Phase: "Pending", Message: not null }))
            .Select(step => $"step {step.Name} {(step.HasEnded ? "failed" : "cannot start")}: {step.Message}").ToList();
        return plan.SetStatus(resource, resource with
        {
            Status = new()
            {
                Attempt = resource.Spec.Attempt,
                Phase = !isFinished ? "Running" : failed.Count > 0 ? "Failed" : "Succeeded",
                Message = problems.Count == 0 ? null : Excerpt.Of(string.Join("; ", problems), MessageLengthMax),
                CompletionTime = isFinished ? world.Now : null,
                Steps = [.. results],
            },
        });

        WorkflowStepStatus Advance(WorkflowStep step)
        {
            var status = recorded[step.Name];
            if (status is not { HasEnded: false, Job: { } name }) return status;
            var job = world.Get<Job>(resource.Metadata.Namespace, name);
            if (job?.Metadata.ControllerRef?.Uid != resource.Metadata.Uid) job = null;
            if (job is not null || status.Phase == "Running") return Observe(status, job, world.Now);
            var parents = step.After.Select(parent => recorded[parent]).ToList();
            if (!parents.All(parent => parent.HasEnded)) return status;
            if (SkipCause(step, parents) is var (reason, message))
            {
                return status with { Phase = "Skipped", Job = null, Reason = reason, Message = message };
            }

            if (world.CreateError is { } error) return status with { Message = Excerpt.Of(error, MessageLengthMax) };
            plan.CreateFor(resource, Job.Resource, StepJobs.Build(resource, step, name),
                Plan.EventOnCreate(resource, "Normal", "SuccessfulCreate", $"Created job {name}"));
            return status;
        }
    }

    // Keeps the results of the previous attempt, except those of the failed steps and of all steps after them.
    private static List<WorkflowStepStatus> BeginAttempt(
        WorkflowRun run, List<WorkflowStep> sorted, Dictionary<string, WorkflowStepStatus> recorded)
    {
        var repeated = new HashSet<string>();
        return sorted.ConvertAll(step =>
        {
            if (recorded.GetValueOrDefault(step.Name) is { Phase: not "Failed" } kept && !repeated.Overlaps(step.After))
            {
                return kept;
            }

            repeated.Add(step.Name);
            return new WorkflowStepStatus { Name = step.Name, Phase = "Pending", Job = StepJobs.NameOf(run, step) };
        });
    }

    private static WorkflowStepStatus Observe(WorkflowStepStatus status, Job? job, DateTimeOffset now)
    {
        status = status with { StartTime = status.StartTime ?? job?.Metadata.CreationTimestamp, Message = null };
        if (job is { IsFinished: false, Metadata.IsBeingDeleted: false }) return status with { Phase = "Running" };
        if (job is { IsComplete: true })
        {
            return status with { Phase = "Succeeded", CompletionTime = job.Status.CompletionTime ?? now };
        }

        var failure = job?.Status.Conditions.Find("Failed")
            ?? new() { Reason = "JobDeleted", Message = "its Job was deleted before it finished" };
        return status with
        {
            Phase = "Failed",
            Reason = failure.Reason,
            Message = Excerpt.Of(failure.Message ?? "", MessageLengthMax),
            CompletionTime = failure.LastTransitionTime ?? now,
        };
    }

    // A step that was skipped because of a failure passes that failure on, so one handler can cover a whole chain.
    private static (string Reason, string? Message)? SkipCause(WorkflowStep step, List<WorkflowStepStatus> parents) =>
        (step.When, parents.Find(parent => parent is { Phase: "Failed" } or { Reason: UpstreamFailed })) switch
        {
            ("AllEnded", _) or ("AnyFailed", not null) => null,
            ("AnyFailed", null) => ("NotNeeded", "no step before it failed"),
            (_, { Phase: "Failed" } failed) => (UpstreamFailed, $"step {failed.Name} failed"),
            (_, { } blocked) => (UpstreamFailed, blocked.Message),
            _ => parents.Find(parent => parent.Phase == "Skipped") is { } skipped
                ? ("NotNeeded", $"step {skipped.Name} was skipped") : null,
        };
}
