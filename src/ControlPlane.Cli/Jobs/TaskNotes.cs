using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Cli.Jobs;

/// <summary>What the <c>job</c> commands say about a task's place and files. Pure.</summary>
internal static class TaskNotes
{
    /// <summary>Returns what a job waits for if no pod that is pending shows that, or null.</summary>
    public static string? WaitOf(SubmittedJob job)
    {
        if (job.Latest.IsFinished || job.Pods.Any(pod => pod.IsAlive && pod.IsBound)) return null;
        var rejected = job.Pods.Where(IsRejected).MaxBy(pod => pod.Metadata.CreationTimestamp);
        if (rejected is not null) return $"node {rejected.Spec.NodeName} cannot start it: {rejected.Status.Message}";
        var inputs = TaskSource.InputsOf(job.Latest).Values.Select(source => source.Name).Distinct().ToList();
        return job.Pods.Count > 0 || inputs.Count == 0 ? null
            : $"it starts once job {string.Join(" and ", inputs)}, its input, has succeeded";
    }

    public static bool IsRejected(Pod pod) => pod.Status.Reason is JobMarkers.NoSpaceReason or JobMarkers.NoFilesReason;

    /// <summary>Returns " by USER" for a canceled job, or an empty string if the user is unknown.</summary>
    public static string CancelerOf(SubmittedJob job) =>
        job.Latest.Metadata.Annotations?.GetValueOrDefault(JobMarkers.Canceled) is { } user and not ("true" or "")
            ? $" by {user}" : "";

    /// <summary>Returns why a job has failed although none of its tasks has, or null.</summary>
    public static string? FailureWithoutTaskOf(SubmittedJob job) =>
        job.Latest.Status.Conditions.Find("Failed") is { Reason: "InputFailed" or JobMarkers.InterruptedReason } failure
            ? failure.Message : null;
}
