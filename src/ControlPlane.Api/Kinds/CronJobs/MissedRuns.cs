namespace ControlPlane.Api.Kinds.CronJobs;

/// <summary>The policy for runs missed during an outage, a suspension, or a wait for an earlier run.</summary>
public enum MissedRuns
{
    /// <summary>Starts only the latest missed run, as Kubernetes does.</summary>
    Latest,

    /// <summary>Skips missed runs and waits for the next scheduled time.</summary>
    Skip,

    /// <summary>Starts every missed run, oldest first.</summary>
    All,
}
