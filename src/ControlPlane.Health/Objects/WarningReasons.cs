using ControlPlane.Api.Kinds.Services;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>How a warning event becomes a problem.</summary>
/// <param name="AgeMax">After this time without a repeat, it has ended even if no event says so.</param>
internal sealed record WarningRule(string What, ProblemRank Rank, TimeSpan AgeMax)
{
    /// <inheritdoc cref="ClusterProblem.Delay"/>
    public TimeSpan? Delay { get; init; }
}

/// <summary>
/// What each reason of our warning events means for health. A test fails if the code records one that is not here.
/// </summary>
internal static class WarningReasons
{
    // The ingress controller repeats a warning every ten minutes. An agent does not, and its event expires.
    private static readonly TimeSpan IngressAgeMax = TimeSpan.FromMinutes(15), EventLifetime = TimeSpan.FromHours(1);

    // The correlator records a lasting failure at least every five minutes.
    private static readonly TimeSpan RetryAgeMax = TimeSpan.FromMinutes(7);

    private static readonly WarningRule NotFullyServed =
        new("is not fully served", ProblemRank.ServicePartlyDown, IngressAgeMax);

    private static readonly WarningRule NotReconciled = Unresolved("has failed to reconcile", RetryAgeMax);

    /// <summary>The reasons that <see cref="WarningProblems"/> reports.</summary>
    public static IReadOnlyDictionary<string, WarningRule> Reported { get; } = new Dictionary<string, WarningRule>
    {
        ["InvalidBackend"] = NotFullyServed with { What = "has an invalid backend" },
        ["InvalidPasswords"] = NotFullyServed with { What = "cannot check passwords" },
        ["HostConflict"] = NotFullyServed,
        ["UnusedCanary"] = NotFullyServed,

        // cert-manager takes a while to create the Secret.
        ["MissingCertificate"] = new("has no certificate", ProblemRank.CertificateFailed, IngressAgeMax)
        {
            Delay = TimeSpan.FromMinutes(5),
        },
        ["PortUnavailable"] = NotFullyServed with { AgeMax = EventLifetime },
        ["BudgetExceeded"] = NotFullyServed with { AgeMax = EventLifetime },
        ["ReconcileLoop"] = new("is in a reconcile loop", ProblemRank.Waiting, RetryAgeMax),
        ["ReconcileFailed"] = NotReconciled,
        ["WriteRejected"] = NotReconciled,
        ["SetAside"] = NotReconciled,
        ["CallResultNotStored"] = Unresolved("has a call whose result is not stored", EventLifetime),
        ["CallResultsLost"] = Unresolved("has lost the results of its calls", RetryAgeMax),
        ["CannotOwn"] = NotReconciled,
        ["FailedUpdate"] = NotReconciled,
        ["FailedDelete"] = NotReconciled,
        ["UnknownTimeZone"] = Unresolved("has an invalid schedule", EventLifetime),
        ["UnparseableSchedule"] = Unresolved("has an invalid schedule", EventLifetime),
        ["MissSchedule"] = Unresolved("has missed a run", RetryAgeMax),
        ["DeploymentRollback"] = Unresolved("was rolled back", RetryAgeMax),
        ["FailedMount"] = Unresolved("has a volume that is not updated", RetryAgeMax),
        ["FailedVolumeUpdate"] = Unresolved("has a volume that is not updated", RetryAgeMax),
        ["FailedToken"] = Unresolved("has a token that is not renewed", RetryAgeMax),
        ["FailedSync"] = Unresolved("has a pod that its agent fails on", RetryAgeMax),
        ["GpuIdle"] = new("holds a GPU that is idle", ProblemRank.Warning, RetryAgeMax),
        ["GpuMemoryExceeded"] = Unresolved("uses more than its fraction of a GPU's memory", RetryAgeMax),
        ["ResizeError"] = Unresolved("cannot be resized", RetryAgeMax),
        ["CIDRNotAvailable"] = Unresolved("has no addresses for pods", EventLifetime),
        ["PluginNotRegistered"] = Unresolved("has rejected a device or volume plug-in", EventLifetime),
        ["BackupStorageFailed"] = Unresolved("cannot write to the backup storage", RetryAgeMax),
        ["OrphanedVolumes"] = Unresolved("has data that belongs to no volume", EventLifetime),
    };

    /// <summary>The reasons whose cause another rule reports, by that rule's class or name.</summary>
    public static IReadOnlyDictionary<string, string[]> Covered { get; } = new Dictionary<string, string[]>
    {
        [nameof(PodProblem)] =
        [
            "BackOff", "ErrImageNeverPull", "Evicted", "Failed", "FailedAllocateDevices", "FailedAttachVolume",
            "FailedCreatePodSandBox", "FailedPostStartHook", "FailedScheduling", "InspectFailed", "NodeNotReady",
            "StartupRejected", "Unhealthy", "VolumeNodeLost",
        ],
        [nameof(WorkloadProblems)] =
        [
            "BackoffLimitExceeded", "DeadlineExceeded", "FailedCreate", "FailedDaemonPod", "FailedIndexes",
            "InputFailed", "MaxFailedIndexesExceeded", "PodFailurePolicy", "RolloutBlocked", "ScaleDownBlocked",
            "SubmissionInterrupted",
        ],
        [nameof(ProblemDetector)] = ["NodeSilent"],
        [nameof(ScheduleProblems)] = ["SchedulesHeld"],
        [nameof(DuplicateAgentProblems)] = ["DuplicateAgent"],
        [nameof(ClaimProblems)] =
            ["ClaimLost", "ClaimMisbound", "FailedBinding", "ProvisioningFailed", "VolumeMismatch"],
        [nameof(IngressProblems)] =
            ["AccessDenied", "NoIngressClass", "NoIngressNodes", "OverBudget"],
        [nameof(CertificateProblems)] = ["CertificateFailed", "CertificateNotOrdered"],
        [nameof(BackupProblems)] = ["VolumeBackupIncomplete", "VolumeBackupProblem"],
        [nameof(AutoscalerProblems)] =
        [
            "FailedComputeMetricsReplicas", "FailedGetContainerResourceMetric", "FailedGetResourceMetric",
            "FailedGetScale", "FailedRescale", "SelectorRequired",
        ],
        ["gpu"] = ["GpuWithdrawn"],
        ["wal-archive"] = ["WalArchiveProblem"],
        ["kernel"] = ["LimitsNotEnforced", "NetworkMissing"],
    };

    /// <summary>The reasons that are no problem, by the explanation.</summary>
    public static IReadOnlyDictionary<string, string[]> Harmless { get; } = new Dictionary<string, string[]>
    {
        ["the pod runs, and the event says how it differs from its spec"] =
        [
            "CapabilityIgnored", "CdiEditIgnored", "FailedToRetrieveImagePullSecret", "InterfaceNotServed",
            "KeptInMemory", "ProbeWarning", "TaskFiles", "VolumeNotFilled",
        ],
        ["it is over, and the work goes on"] =
        [
            "ClockMovedBack", "FailedPreStopHook", "KeptVolumeErased", "NetworkRestored", "NotDeleted",
            "NotRebalanced", "OfferExpired", "TooManyMissedTimes",
        ],
        ["no workload is affected, and a drain reports what the budget blocks"] =
            ["CalculateExpectedPodCountFailed", "UnmanagedPods"],
        ["the agent retries it, and a pod that needs the volume meanwhile is stuck starting"] =
            ["FailedAttachmentCheck", "FailedUnMount", "FailedVolumeStats"],
        ["the task is replaced without counting as a failure, and job list shows why it waits"] =
            ["FilesUnavailable", "OutOfResultSpace"],
        ["a failed change or repair is a problem of the DatabaseServer, and a failed request has its condition"] =
            ["OperationFailed"],
        ["it explains the failure of a container, which is reported itself"] = ["GpuMemoryTaken"],
        ["the framework still gets regular offers"] = ["NoRevocableOffers"],
        ["the restore or move has it in its status, which its command and apply --wait report"] =
            ["VolumeMoveIncomplete", "VolumeMoveProblem", "VolumeRestoreIncomplete", "VolumeRestoreProblem"],
    };

    /// <summary>Returns null if the reason is no problem of such an object, or another rule reports it.</summary>
    public static WarningRule? RuleOf(string? reason, IResource about)
    {
        // For an Ingress it is about one of the proxies, and matters only if there is no other.
        if (reason == "PortUnavailable" && about is not Service) return null;
        return Reported.GetValueOrDefault(reason ?? "");
    }

    /// <summary>Returns whether a plug-in also records such a warning in its object's outcome.</summary>
    public static bool IsInOutcome(WarningRule rule) => rule == NotReconciled;

    // No event ends it, so it may be over. It is only a warning, and is posted only if it is repeated.
    private static WarningRule Unresolved(string what, TimeSpan ageMax) =>
        new(what, ProblemRank.Warning, ageMax) { Delay = ageMax + TimeSpan.FromMinutes(2) };
}
