using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Api.Kinds.Deployments;

/// <summary>
/// A rollout whose old pods exit before its new ones start (ADR 170). The strategy Recreate has that order too, but
/// its pods are not replaced quickly when their node is lost.
/// </summary>
internal static class StopFirst
{
    /// <summary><c>"true"</c> on a Deployment with the strategy RollingUpdate.</summary>
    public const string Annotation = "controlplane.dev/stop-first";

    // A deletion timestamp is the end of the grace period, when the agent kills the pod.
    private static readonly TimeSpan LostNodeMargin = TimeSpan.FromSeconds(15);

    public static bool AppliesTo(Deployment deployment) => !deployment.Spec.Strategy.IsRecreate
        && deployment.Metadata.Annotations?.GetValueOrDefault(Annotation) == "true";

    /// <summary>Returns when a pod counts as exited although its node has not confirmed that.</summary>
    /// <returns>Null unless the pod is being deleted.</returns>
    public static DateTimeOffset? PresumedExitOf(Pod pod) => pod.Metadata.DeletionTimestamp + LostNodeMargin;
}
