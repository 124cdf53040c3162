using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Jobs;

/// <summary>Builds and inspects the pods of a Job.</summary>
internal static class JobPods
{
    /// <summary>Keeps a finished pod in the store until the Job has counted it, so that no count is ever
    /// lost.</summary>
    public const string TrackingFinalizer = "batch.kubernetes.io/job-tracking";

    public const string IndexAnnotation = JobMarkers.Index;
    private const string FailureCountAnnotation = "batch.kubernetes.io/job-index-failure-count";
    // Users can edit the annotations that hold the counts. The cap keeps a sum of them from overflowing.
    private const int FailureCountMax = int.MaxValue / 4;
    private const string IgnoredFailureCountAnnotation = "batch.kubernetes.io/job-index-ignored-failure-count";

    /// <summary>Returns whether the pod still has the tracking finalizer, and so has not been counted.</summary>
    public static bool IsTracked(Pod pod) => pod.Metadata.Finalizers?.Contains(TrackingFinalizer) == true;

    /// <summary>
    /// Returns whether the pod lost its revocable capacity, was reclaimed or drained, or its gang stopped,
    /// or its GPU failed.
    /// That causes no backoff, because it hits many pods at once, which would pause the whole Job for minutes.
    /// </summary>
    public static bool WasRevoked(Pod pod) =>
        Reclaiming.WasReclaimed(pod) || GangStop.IsCompanion(pod) || TaskDisruptions.HasLostPeer(pod)
        || PodEviction.WasEvicted(pod) || pod.Status.Reason is JobMarkers.NoSpaceReason or JobMarkers.RedirectedReason
        || pod.Status.Conditions.Find("DisruptionTarget")?.Reason == GpuUse.FailedReason
        || (pod.Status.Reason == "Evicted" && IsDisruptedBorrower(pod));

    /// <summary>Returns a pod as failed if it exited with 0 when its gang was stopped, so that it runs again.</summary>
    public static Pod WithGangOutcome(Pod pod) => pod.Status.Phase == PodPhase.Succeeded && GangStop.Includes(pod)
        ? pod with { Status = pod.Status with { Phase = PodPhase.Failed } }
        : pod;

    /// <summary>Returns whether a pod lost its revocable capacity through no fault of its own.</summary>
    public static bool IsDisruptedBorrower(Pod pod) =>
        Reclaiming.IsRevocable(pod) && pod.Status.Conditions.Find("DisruptionTarget") is { IsTrue: true };

    /// <summary>Returns the number of earlier failures of the pod's index.</summary>
    public static int FailureCountOf(Pod pod) =>
        Math.Min(JobMarkers.NumberIn(pod.Metadata, FailureCountAnnotation) ?? 0, FailureCountMax);

    /// <summary>Returns the number of earlier failures of the pod's index that the failure policy ignored.</summary>
    public static int IgnoredFailureCountOf(Pod pod) =>
        Math.Min(JobMarkers.NumberIn(pod.Metadata, IgnoredFailureCountAnnotation) ?? 0, FailureCountMax);

    /// <summary>
    /// Returns the key of the names of new pods. It changes with each failure, so that a replacement does not get the
    /// name of a predecessor that is already gone. It depends only on the Job, and creates are conditional on the Job's
    /// version, so a stale leader cannot add a second pod under another name.
    /// </summary>
    public static string NameKeyOf(Job job)
    {
        var uid = job.Metadata.Uid;
        // An ignored failure leaves no trace but a new version.
        var ignoresFailures = job.Spec.PodFailurePolicy?.Rules.Any(rule => rule.Action == "Ignore") == true;
        if (ignoresFailures && job.Status.StartTime is not null) return $"{uid}/v{job.Metadata.ResourceVersion}/";
        var failures = job.Status.Failed + (job.Status.UncountedTerminatedPods?.Failed.Length ?? 0);
        return failures == 0 ? uid : $"{uid}/{failures}/";
    }

    /// <summary>Builds a pod from the Job's template.</summary>
    /// <param name="index">The completion index, or null if the Job is not indexed.</param>
    /// <param name="predecessor">The index's last failed pod if failures are counted per index, otherwise null.</param>
    /// <param name="isPredecessorIgnored">Whether the failure policy ignores the predecessor's failure.</param>
    public static JsonObject Build(
        Job job, string name, int? index, Pod? predecessor = null, bool isPredecessorIgnored = false)
    {
        var document = job.Spec.Template.ToPodDocument(job.Metadata.Namespace!, name, OwnerReference.To(job));
        var metadata = document["metadata"]!.AsObject();
        var finalizers = ArrayOf(metadata, "finalizers");
        finalizers.Add((JsonNode)TrackingFinalizer);
        if (index is not { } number) return document;

        var text = number.ToString(CultureInfo.InvariantCulture);
        ObjectOf(metadata, "labels")[IndexAnnotation] = text;
        var annotations = ObjectOf(metadata, "annotations");
        annotations[IndexAnnotation] = text;
        if (job.Spec.BackoffLimitPerIndex is not null) CountFailures(annotations, predecessor, isPredecessorIgnored);
        var spec = document["spec"]!.AsObject();
        if (spec["hostname"] is null) spec["hostname"] = Hostname(job.Metadata.Name, text);
        AddIndexVariable(spec, "initContainers");
        AddIndexVariable(spec, "containers");
        return document;
    }

    private static void CountFailures(JsonObject annotations, Pod? predecessor, bool isPredecessorIgnored)
    {
        var failures = predecessor is null ? 0 : FailureCountOf(predecessor) + (isPredecessorIgnored ? 0 : 1);
        var ignored = predecessor is null ? 0 : IgnoredFailureCountOf(predecessor) + (isPredecessorIgnored ? 1 : 0);
        annotations[FailureCountAnnotation] = failures.ToString(CultureInfo.InvariantCulture);
        if (ignored > 0) annotations[IgnoredFailureCountAnnotation] = ignored.ToString(CultureInfo.InvariantCulture);
    }

    private static void AddIndexVariable(JsonObject spec, string field)
    {
        foreach (var container in spec[field] as JsonArray ?? [])
        {
            var variables = ArrayOf(container!.AsObject(), "env");
            if (variables.Any(variable => (string?)variable?["name"] == "JOB_COMPLETION_INDEX")) continue;
            variables.Add((JsonNode)new JsonObject
            {
                ["name"] = "JOB_COMPLETION_INDEX",
                ["valueFrom"] = new JsonObject
                {
                    ["fieldRef"] = new JsonObject
                    {
                        ["apiVersion"] = "v1",
                        ["fieldPath"] = $"metadata.labels['{IndexAnnotation}']",
                    },
                },
            });
        }
    }

    // The hostname must be a DNS label. Truncate the Job's name, never the index.
    private static string Hostname(string job, string index)
    {
        var maxLength = 63 - 1 - index.Length;
        // A stored Job may predate the validation of its name.
        job = job.Replace('.', '-');
        return $"{(job.Length > maxLength ? job[..maxLength] : job)}-{index}";
    }

    private static JsonObject ObjectOf(JsonObject parent, string field)
    {
        if (parent[field] is not JsonObject value) parent[field] = value = [];
        return value;
    }

    private static JsonArray ArrayOf(JsonObject parent, string field)
    {
        if (parent[field] is not JsonArray value) parent[field] = value = [];
        return value;
    }
}
