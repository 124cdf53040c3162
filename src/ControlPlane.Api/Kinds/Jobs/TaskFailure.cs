using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>Why a task of <c>job run</c> has failed. Its Job records the first, since a drain deletes pods.</summary>
/// <param name="ExitCode">That of the commands which follow the job, from 1 to 255.</param>
/// <param name="Message">Names the task, its node and its GPUs.</param>
internal sealed record TaskFailure(int ExitCode, string Message)
{
    /// <summary>A Job's condition. Its reason has the exit code.</summary>
    public const string ConditionType = "controlplane.dev/TaskFailed";

    // As of timeout(1).
    private const int TimedOut = 124;

    private const string ReasonPrefix = "ExitCode";

    public string Reason => $"{ReasonPrefix}{ExitCode}";

    public static TaskFailure Of(Pod pod)
    {
        var gpus = JobMarkers.GpusOf(pod) is { } ids ? $", GPU {ids}" : "";
        var place = pod.IsBound ? $" (node {pod.Spec.NodeName}{gpus})" : "";
        var code = pod.Status.Reason == "DeadlineExceeded" ? TimedOut : EndOf(pod)?.ExitCode;
        return new(code is > 0 and < 256 ? code.Value : 1, $"task {JobMarkers.IndexOf(pod)} {CauseOf(pod)}{place}");
    }

    /// <summary>Returns null if the Job records no failed task.</summary>
    public static TaskFailure? RecordedIn(Job job) =>
        job.Status.Conditions.Find(ConditionType) is { Reason: { } reason, Message: { } message }
        && byte.TryParse(reason.Replace(ReasonPrefix, ""), out var code) && code > 0 ? new(code, message) : null;

    /// <summary>Sorts failed pods, the earliest first.</summary>
    public static IEnumerable<Pod> InOrder(IEnumerable<Pod> pods) =>
        pods.OrderBy(pod => EndOf(pod)?.FinishedAt).ThenBy(JobMarkers.IndexOf);

    private static string CauseOf(Pod pod)
    {
        var end = PodEnd.Of(pod);
        var output = EndOf(pod)?.Message;
        return end.Cause switch
        {
            PodEndCause.OutOfMemory => "ran out of memory; raise --memory",
            PodEndCause.Exited when !string.IsNullOrEmpty(output) => $"{end.Summary}: {output.Trim()}",
            _ => end.Summary,
        };
    }

    private static ContainerStateTerminated? EndOf(Pod pod) =>
        pod.Status.ContainerStatuses.FirstOrDefault()?.State.Terminated;
}
