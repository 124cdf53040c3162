using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>The container whose log explains why a Job failed.</summary>
/// <param name="Container">Null if the pod failed for another reason than an exit code, such as an eviction.</param>
internal sealed record FailedContainer(Pod Pod, string? Container)
{
    private const string IndexAnnotation = "batch.kubernetes.io/job-completion-index";

    /// <summary>
    /// Returns the latest failure among a Job's pods, or null. It skips the indexes that succeeded in a later attempt,
    /// and prefers a pod that failed by itself to one that was stopped because the Job had failed.
    /// </summary>
    public static FailedContainer? Among(IReadOnlyList<Pod> pods)
    {
        var done = pods.Where(pod => pod.Status.Phase == PodPhase.Succeeded)
            .Select(IndexOf).OfType<string>().ToHashSet();
        return pods.Where(pod => pod.Status.Phase == PodPhase.Failed && !done.Contains(IndexOf(pod) ?? ""))
            .OrderBy(pod => pod.Metadata.IsBeingDeleted).ThenByDescending(pod => pod.Metadata.CreationTimestamp)
            // A sidecar is an init container that is stopped after the others, so look at those first.
            .Select(pod => new FailedContainer(pod, pod.Status.ContainerStatuses
                .Concat(pod.Status.InitContainerStatuses.Reverse())
                .FirstOrDefault(status => status.State.Terminated is { ExitCode: not 0 })?.Name))
            .FirstOrDefault();

        static string? IndexOf(Pod pod) => pod.Metadata.Annotations?.GetValueOrDefault(IndexAnnotation);
    }
}
