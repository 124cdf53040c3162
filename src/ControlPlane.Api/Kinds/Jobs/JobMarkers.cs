using System.Globalization;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>The labels and annotations of the Jobs that <c>controlplane job run</c> creates, and their pods.</summary>
internal static class JobMarkers
{
    /// <summary>The name that the user knows. A Job and its retries share it.</summary>
    public const string NameLabel = "controlplane.dev/job";

    /// <summary>On an Indexed Job: the indexes that count as complete without a pod.</summary>
    public const string SkippedIndexes = "controlplane.dev/skip-indexes";

    /// <summary>On a Job: the number of the retry, from 1.</summary>
    public const string Retry = "controlplane.dev/job-retry";

    /// <summary>On a Job: its deadline was set by <c>job cancel</c>.</summary>
    public const string Canceled = "controlplane.dev/job-canceled";

    /// <summary>On a Job: <c>KEY@DIGEST</c> of the image with only its third-party packages.</summary>
    public const string Dependencies = "controlplane.dev/job-dependencies";

    /// <summary>On a pod: for how many seconds its node keeps <see cref="OutputVolume"/> after its end.</summary>
    public const string KeepSeconds = "controlplane.dev/keep-output-seconds";

    public const string Index = "batch.kubernetes.io/job-completion-index";

    /// <summary>The name of an <c>emptyDir</c> volume.</summary>
    public const string OutputVolume = "output";

    public const int KeepSecondsMax = 30 * 24 * 3600;

    /// <summary>Returns null unless the object is from <c>job run</c>.</summary>
    public static string? NameOf(ObjectMeta metadata) => metadata.Labels?.GetValueOrDefault(NameLabel);

    public static IndexSet SkippedBy(Job job) =>
        IndexSet.Parse(job.Metadata.Annotations?.GetValueOrDefault(SkippedIndexes), job.Spec.Completions ?? 0);

    /// <summary>Returns whether a task has died with its host, which returned before the pod was evicted.</summary>
    public static bool WasLost(Pod pod) => pod.Status is { Phase: PodPhase.Failed, Reason: null or "" }
        && pod.Status.ContainerStatuses.Any(status => status.State.Terminated?.Reason == "ContainerStatusUnknown");

    /// <summary>Returns the completion index, or null if it is missing or malformed.</summary>
    public static int? IndexOf(Pod pod) => NumberIn(pod.Metadata, Index);

    /// <summary>Returns null unless the annotation is a number without a sign.</summary>
    public static int? NumberIn(ObjectMeta metadata, string annotation) =>
        metadata.Annotations?.GetValueOrDefault(annotation) is { } text
            && int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}
