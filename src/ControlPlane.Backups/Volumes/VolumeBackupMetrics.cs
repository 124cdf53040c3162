using ControlPlane.ApiServer.Telemetry;

namespace ControlPlane.Backups.Volumes;

/// <summary>The health of the claims and their backups. Only the leader reports any.</summary>
internal sealed class VolumeBackupMetrics
{
    public VolumeBackupMetrics(MetricsPage page)
    {
        page.Add("controlplane_volume_backup_failing", "1 if a claim's last backup failed or is incomplete.", "claim",
            () => Scheduled.Select(claim => (claim.Name, claim.State.IsFailing ? 1.0 : 0)));
        page.Add("controlplane_volume_backup_stale", "1 if a claim has missed two scheduled backups.", "claim",
            () => Scheduled.Select(claim => (claim.Name, claim.State.IsStale ? 1.0 : 0)));
        page.Add("controlplane_volume_backup_missing", "1 if a claim has no schedule and no recent backup.", "claim",
            () => (Claims ?? []).Where(claim => claim.State.IsMissing).Select(claim => (claim.Name, 1.0)));
        page.Add("controlplane_volume_backup_checked", "1 once the leader has checked the claims' backups.",
            () => Claims is null ? null : 1);
        page.Add("controlplane_volume_node_deleted", "1 if a claim's data is on a node that was deleted.", "claim",
            () => Stranded.Select(name => (name, 1.0)));
        page.Add("controlplane_volume_above_size", "1 if a claim's last backup has exceeded its size.", "claim",
            () => Overfull.Select(name => (name, 1.0)));
        page.Add("controlplane_database_outdated", "1 if an app's database does not lock its volume.", "database",
            () => UnlockedDatabases.Select(name => (name, 1.0)));
        page.Add("controlplane_database_archive_failing", "1 if a database's new commits are not recoverable.", "claim",
            () => FailingArchives.Select(name => (name, 1.0)));
    }

    /// <summary>From <see cref="WalArchiver.Start"/>.</summary>
    public IReadOnlyList<string> FailingArchives { get; set; } = [];

    /// <inheritdoc cref="ClaimMonitor.FindStranded"/>
    public IReadOnlyList<string> Stranded { get; set; } = [];

    /// <inheritdoc cref="ClaimMonitor.FindOverfull"/>
    public IReadOnlyList<string> Overfull { get; set; } = [];

    /// <inheritdoc cref="ClaimMonitor.FindUnlockedDatabases"/>
    public IReadOnlyList<string> UnlockedDatabases { get; set; } = [];

    /// <summary>Replaced as a whole, and null until the first check. A name is NAMESPACE/CLAIM.</summary>
    public IReadOnlyList<(string Name, ScheduleState State)>? Claims { get; set; }

    private IEnumerable<(string Name, ScheduleState State)> Scheduled =>
        (Claims ?? []).Where(claim => !claim.State.IsMissing);
}
