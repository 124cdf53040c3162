using ControlPlane.ApiServer.Telemetry;

namespace ControlPlane.Server.Volumes;

/// <summary>The health of the claims that have a backup schedule. Only the leader reports any.</summary>
internal sealed class VolumeBackupMetrics
{
    public VolumeBackupMetrics(MetricsPage page)
    {
        page.Add("controlplane_volume_backup_failing", "1 if a claim's last backup failed.", "claim",
            () => Claims.Select(claim => (claim.Name, claim.State.IsFailing ? 1.0 : 0)));
        page.Add("controlplane_volume_backup_stale", "1 if a claim has missed two scheduled backups.", "claim",
            () => Claims.Select(claim => (claim.Name, claim.State.IsStale ? 1.0 : 0)));
    }

    /// <summary>Replaced as a whole. A name is NAMESPACE/CLAIM.</summary>
    public IReadOnlyList<(string Name, ScheduleState State)> Claims { get; set; } = [];
}
