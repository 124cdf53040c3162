using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Finds the CronJobs and Workflows whose due run is rejected, or has still not started when the next slot arrives.
/// </summary>
internal static class ScheduleProblems
{
    // The controllers repeat the warning of a lasting cause at least every ten minutes.
    private static readonly TimeSpan WarningAgeMax = TimeSpan.FromMinutes(15);

    /// <summary>Returns the workload's one problem.</summary>
    /// <param name="known">The problem of its latest run, or null.</param>
    public static ClusterProblem? AddTo(ClusterProblem? known, ClusterSnapshot cluster, WorkItem workload)
    {
        if (workload.Item.View is not (CronJob or Workflow)) return known;
        var last = (workload.Item.View as CronJob)?.Status.LastScheduleTime
            ?? (workload.Item.View as Workflow)?.Status.LastScheduleTime ?? workload.Item.Metadata.CreationTimestamp;
        if (workload.RunsAfter(last).Take(2).ToList() is not [var due, var next]) return known;

        // An old slot alone proves nothing, because missed slots can be skipped on purpose.
        var isOverdue = next <= cluster.Now;
        var activeRun = isOverdue ? ActiveRunOf(workload, next) : null;
        if ((activeRun ?? WarningOf(cluster, workload, due, isOverdue)) is not { } cause) return known;
        var reason = $"The run of {Timestamps.Format(due)} has not started. {cause.TrimEnd('.')}.";
        if (known is not null) return known with { Reason = $"{known.Reason} {reason}" };
        var key = workload.Item.Key;
        var command = NextSteps.Describe(key);
        return new(key, ProblemRank.Waiting, "is blocked", reason, null, command, isOverdue ? next : due);
    }

    private static string? ActiveRunOf(WorkItem workload, DateTimeOffset createdBefore)
    {
        var parts = workload.Parts.Where(part => part.Metadata.CreationTimestamp < createdBefore)
            .Select(part => part.View);
        if (workload.Item.View is CronJob { Spec.ConcurrencyPolicy: "Forbid" } cronJob)
        {
            var job = parts.OfType<Job>().FirstOrDefault(
                one => !one.IsFinished && cronJob.Status.Active.Any(active => active.Uid == one.Metadata.Uid));
            return job is null ? null : $"Job {job.Metadata.Name} is still active, and the policy is Forbid";
        }

        if (workload.Item.View is not Workflow { Spec.ConcurrencyPolicy: "Forbid" }) return null;
        var run = parts.OfType<WorkflowRun>()
            .FirstOrDefault(one => !one.IsFinished && one.Metadata.Labels?.ContainsKey(Workflow.BackfillLabel) != true);
        if (run is null) return null;
        var detail = run.Status.Message is { } message ? $": {message}" : "";
        return $"Run {run.Metadata.Name} is still active, and the policy is Forbid{detail}";
    }

    private static string? WarningOf(ClusterSnapshot cluster, WorkItem workload, DateTimeOffset due, bool isOverdue)
    {
        // A deletion blocks a slot only if it is that of the run to replace.
        var replaces = workload.Item.View
            is CronJob { Spec.ConcurrencyPolicy: "Replace" } or Workflow { Spec.ConcurrencyPolicy: "Replace" };
        var warning = cluster.WarningsAbout(workload.Item.Object.Uid).FirstOrDefault(
            one => one.Reason is "FailedCreate" or ScheduleHold.Reason || (replaces && one.Reason == "FailedDelete"));
        if (warning is null || (!isOverdue && warning.Reason != "FailedCreate")) return null;
        var time = ClusterSnapshot.TimeOf(warning);
        return time >= due && cluster.Now - time < WarningAgeMax ? warning.Message : null;
    }
}
