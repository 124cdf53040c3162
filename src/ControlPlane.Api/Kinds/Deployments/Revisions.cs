using System.Globalization;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Wire;

namespace ControlPlane.Api.Kinds.Deployments;

/// <summary>
/// The annotations that record a Deployment's revision numbers and the size for which its ReplicaSets were scaled.
/// </summary>
internal static class Revisions
{
    public const string Revision = "deployment.kubernetes.io/revision";
    public const string History = "deployment.kubernetes.io/revision-history";
    public const string DesiredReplicas = "deployment.kubernetes.io/desired-replicas";
    public const string MaxReplicas = "deployment.kubernetes.io/max-replicas";

    /// <summary>
    /// Marks a ReplicaSet whose rollout has completed at least once. Written only if automatic rollback is enabled.
    /// </summary>
    public const string Completed = "controlplane.dev/rollout-completed";

    /// <summary>
    /// Set to <c>"true"</c> on a Deployment to roll back a rollout that exceeds its progress deadline.
    /// </summary>
    public const string RollbackOnFailure = "controlplane.dev/rollback-on-failure";

    /// <summary>On a ReplicaSet, the revision in which it failed and was replaced by the last good one.</summary>
    public const string Failed = "controlplane.dev/rollout-failed";

    /// <summary>The condition of a Deployment that runs the last good revision instead of its template.</summary>
    public const string RolledBack = "RolledBack";

    /// <summary>On a Deployment, a failed revision to delete from its history once it has no pods.</summary>
    public const string Discarded = "controlplane.dev/discarded-revision";

    /// <summary>The records of an unfinished change, which describe only the object that they are on.</summary>
    public const string ReleaseUndo = "controlplane.dev/release-undo",
        ReleasePending = "controlplane.dev/release-pending";

    // Deployment annotations that are not copied to its ReplicaSets.
    private static readonly HashSet<string> NotCopied =
        ["kubectl.kubernetes.io/last-applied-configuration", Revision, History, DesiredReplicas, MaxReplicas,
            "deprecated.deployment.rollback.to", RollbackOnFailure, TraceAnnotation.Name,
            Discarded, Apps.AppAnnotations.Operation, ReleaseUndo, ReleasePending, Completed, Failed];

    /// <summary>Returns the object's revision, or 0 if it has none.</summary>
    public static long Of(IResource item) => Number(item, Revision) ?? 0;

    /// <summary>Parses an integer annotation. Returns null if it is missing or malformed.</summary>
    public static long? Number(IResource item, string annotation) =>
        item.Metadata.Annotations?.GetValueOrDefault(annotation) is { } text
            && long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? number : null;

    /// <summary>Returns the annotations that a Deployment propagates to its ReplicaSets.</summary>
    public static IEnumerable<KeyValuePair<string, string>> Inherited(Deployment deployment) =>
        (deployment.Metadata.Annotations ?? Enumerable.Empty<KeyValuePair<string, string>>())
            .Where(pair => !NotCopied.Contains(pair.Key));

    public static string Format(long number) => number.ToString(CultureInfo.InvariantCulture);
}
