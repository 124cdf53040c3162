using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.CronJobs;

/// <summary>Marks the work that the original of a restored cluster may have done already (ADR 263).</summary>
internal static class RestoredWork
{
    /// <summary>The label of a Job that a restore has suspended.</summary>
    public const string SuspendedLabel = "controlplane.dev/suspended-by-restore";

    public const string ResumeJobCommand = "kubectl patch job NAME -p '{\"spec\":{\"suspend\":false}}'";

    /// <summary>The reason of the event on a schedule whose slots were skipped.</summary>
    public const string SkippedReason = "SkippedAfterRestore";

    /// <summary>
    /// A ConfigMap that is created when the cluster takes the place of its original. No slot up to its creation time
    /// runs, and the steps of earlier runs start suspended.
    /// </summary>
    public static ResourceKey Key { get; } = new(ConfigMap.Resource, "kube-system", "controlplane-resumed");
}
