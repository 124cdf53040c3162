using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Releases;

/// <summary>Words the state of a pod that runs one of an app's processes. Pure.</summary>
internal static class ProcessState
{
    /// <summary>Returns how the process's present or last run has ended, or null.</summary>
    public static long? ExitCodeOf(Pod pod, string process)
    {
        var status = StatusOf(pod, process);
        return (status?.State.Terminated ?? status?.LastState.Terminated)?.ExitCode;
    }

    /// <summary>Returns why the process will not become ready or succeed, or null.</summary>
    public static string? FailureOf(Pod pod, string process)
    {
        var end = PodEnd.Of(pod);
        if (pod.Status.Phase == PodPhase.Failed && end.IsImposed) return $"it {end.Summary}";
        if (pod.IsReady || StatusOf(pod, process) is not { } own) return null;
        var status = pod.Status.InitContainerStatuses
            .FirstOrDefault(init => pod.IsFinished && init.State.Terminated is { ExitCode: not 0 }) ?? own;
        if ((status.State.Terminated ?? status.LastState.Terminated) is { } exit)
        {
            if (exit.ExitCode == 0 && process == Procfile.Release) return null;
            var reason = exit.ExitCode == 0 ? "it must keep running in the foreground"
                : exit.Message ?? (exit.Reason is "Error" or "OOMKilled" ? null : exit.Reason);
            return $"it {PodEnd.Of(pod, status).Summary}{(reason is null ? "" : $": {reason}")}";
        }

        return PodObstacle.Of(pod) is { IsFailure: true } obstacle ? obstacle.Describe(pod) : null;
    }

    public static string? WaitingReasonOf(Pod? pod, string process) => pod switch
    {
        null => null,
        { IsBound: false } => $"it is not scheduled: {pod.Status.Conditions.Find("PodScheduled")?.Message}",
        _ when PodObstacle.Of(pod) is { Message: { Length: > 0 } message } => message,
        { Status.Phase: PodPhase.Pending } => $"node {pod.Spec.NodeName} is pulling the image or starting it",
        _ when process == Procfile.Release => "it is still running",
        { IsReady: true } => "the rollout has not finished",
        _ when process == Procfile.Web => "it is not ready; it must listen on 0.0.0.0:$PORT, and respond in time",
        _ => "it is not ready",
    };

    private static ContainerStatus? StatusOf(Pod pod, string process) =>
        pod.Status.ContainerStatuses.FirstOrDefault(container => container.Name == process);
}
