using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;

namespace ControlPlane.Cli.Jobs;

/// <summary>Explains why a task was stopped or waits, in the terms of <c>job run</c>. Pure.</summary>
internal static class TaskMessages
{
    /// <summary>Returns why the cluster has stopped a task that will start again, or null.</summary>
    public static string? DisruptionOf(Pod pod)
    {
        if (PodPreemption.CameTooLate(pod)) return null;
        if (pod.Status.Conditions.Find("DisruptionTarget") is { IsTrue: true } cause) return cause.Message ?? "evicted";
        return JobMarkers.WasLost(pod) ? $"node {pod.Spec.NodeName} has lost it, as in a reboot" : null;
    }

    public static bool HasFailed(Pod pod) =>
        pod.Status.Phase == PodPhase.Failed && DisruptionOf(pod) is null && !pod.Metadata.IsBeingDeleted;

    /// <summary>
    /// Returns why a gang's tasks are being stopped, or null. Until the last has stopped, the scheduler reports only
    /// that the replacements are too few.
    /// </summary>
    public static string? RestartOf(SubmittedJob job, DateTimeOffset now)
    {
        if (!job.IsGang || job.Pods.Any(pod => LostPods.Includes(pod, now))) return null;
        var cause = job.Pods.Where(pod => !pod.IsFinished).Select(DisruptionOf).FirstOrDefault(one => one is not null);
        return cause is null ? null : $"its tasks stop, and then start again together: {cause}";
    }

    /// <summary>Returns what an unfinished job waits for, or null.</summary>
    /// <param name="events">Only those with the reason <c>FailedCreate</c> matter.</param>
    public static string? WaitOf(SubmittedJob job, IEnumerable<Event> events, DateTimeOffset now)
    {
        if (job.Latest.Spec.Suspend == true)
        {
            return "it is suspended; if its submission was interrupted, run `job cancel` and `job retry`";
        }

        var unfinished = job.Pods.Where(pod => !pod.IsFinished).OrderBy(JobMarkers.IndexOf).ToList();
        if (unfinished.Find(pod => LostPods.Includes(pod, now)) is { } lost)
        {
            var task = $"node {lost.Spec.NodeName} does not respond; task {JobMarkers.IndexOf(lost)}";
            if (JobMarkers.NumberIn(lost.Metadata, JobMarkers.LostAfterSeconds) is { } seconds)
            {
                return $"{task} starts elsewhere after {Durations.Exact(Saturating.Seconds(seconds))} of silence";
            }

            return $"{task} waits until it returns, or an administrator fences or deletes it: "
                + Fencing.AdviceFor(lost.Spec.NodeName);
        }

        if (unfinished.Count > 0) return unfinished.Select(ObstacleOf).FirstOrDefault(text => text is { Length: > 0 });
        var uid = job.Latest.Metadata.Uid;
        return events.Where(one => one.Reason == "FailedCreate" && one.InvolvedObject.Uid == uid)
            .MaxBy(one => one.Metadata.CreationTimestamp)?.Message;
    }

    /// <summary>Returns why a task has not started, or null.</summary>
    public static string? ObstacleOf(Pod pod) => PodObstacle.Of(pod) switch
    {
        { Cause: PodObstacleCause.CrashLoop } obstacle => obstacle.Describe(pod),
        var obstacle => obstacle?.Message,
    };
}
