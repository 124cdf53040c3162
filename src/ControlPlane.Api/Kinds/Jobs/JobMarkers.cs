using System.Globalization;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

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

    /// <summary>On a suspended Job: its client has yet to resume it. The Job fails if that takes too long.</summary>
    public const string Submitting = "controlplane.dev/job-submitting";

    /// <summary>On a pending pod of any Job in a whole gang: how many of the Job's pods have succeeded.</summary>
    public const string SucceededMembers = "controlplane.dev/succeeded-members";

    /// <summary>On a Job: its deadline was set by <c>job cancel</c>. Has the user, or <c>true</c>.</summary>
    public const string Canceled = "controlplane.dev/job-canceled";

    /// <summary>On a Job: <c>KEY@DIGEST</c> of the image with only its third-party packages.</summary>
    public const string Dependencies = "controlplane.dev/job-dependencies";

    /// <summary>On a pod: for how many seconds its node keeps <see cref="OutputVolume"/> after its end.</summary>
    public const string KeepSeconds = "controlplane.dev/keep-output-seconds";

    /// <summary>On a Job: <c>@DIGEST</c> of its base image, which the registry therefore keeps.</summary>
    public const string Base = "controlplane.dev/job-base";

    /// <summary>On a pod: the directory of the image whose new and changed files are part of the result.</summary>
    public const string KeepDirectory = "controlplane.dev/keep-directory";

    /// <summary>On a pod: <c>true</c> to signal all processes of its first container, and wait for them.</summary>
    public const string StopAll = "controlplane.dev/stop-all-processes";

    /// <summary>On a pod: its container starts once this name, relative to its namespace, is in the DNS.</summary>
    public const string AwaitHost = "controlplane.dev/await-host";

    /// <summary>On a pod: for how long its node may be unreachable before it is given up, or <c>never</c>.</summary>
    public const string LostAfterSeconds = "controlplane.dev/lost-after-seconds";

    /// <summary>On a pod: its node stops it after this long without an attach, exec or port-forward session.</summary>
    public const string UnattachedSeconds = "controlplane.dev/unattached-seconds";

    /// <summary>A pod's condition, whose message names the files that its result lacks.</summary>
    public const string FilesNotKept = "controlplane.dev/FilesNotKept";

    /// <summary>A finished pod's condition, whose message lists the GPUs that a device plug-in gave it.</summary>
    public const string UsedGpus = "controlplane.dev/UsedGpus";

    /// <summary>The reasons for which a node rejects a task without making it fail.</summary>
    public const string NoSpaceReason = "OutOfResultSpace", NoFilesReason = "FilesUnavailable";

    /// <summary>Why a Job replaces a waiting pod: the nodes that it avoids have changed.</summary>
    public const string RedirectedReason = "AvoidedNodesChanged";

    /// <summary>Why a Job fails that is still <see cref="Submitting"/>.</summary>
    public const string InterruptedReason = "SubmissionInterrupted";

    /// <summary>The reason of the events about a task's files that <c>job run</c> prints.</summary>
    public const string TaskEventReason = "TaskFiles";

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

    /// <summary>Returns the IDs or the indexes of a finished task's GPUs, with commas, or null.</summary>
    public static string? GpusOf(Pod pod) => pod.Status.Conditions.Find(UsedGpus)?.Message
        ?? pod.Metadata.Annotations?.GetValueOrDefault(Pod.GpusAnnotation);

    /// <summary>Returns whether a node has been unreachable for longer than the task allows.</summary>
    public static bool GivesUp(Pod pod, Node node, DateTimeOffset now) =>
        node.Status.Conditions.Find("Ready") is { Status: "Unknown", LastTransitionTime: { } since }
        && (now - since).TotalSeconds >= NumberIn(pod.Metadata, LostAfterSeconds);

    /// <summary>Returns the completion index, or null if it is missing or malformed.</summary>
    public static int? IndexOf(Pod pod) => NumberIn(pod.Metadata, Index);

    /// <summary>Returns null unless the annotation is a number without a sign.</summary>
    public static int? NumberIn(ObjectMeta metadata, string annotation) =>
        metadata.Annotations?.GetValueOrDefault(annotation) is { } text
            && int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}
