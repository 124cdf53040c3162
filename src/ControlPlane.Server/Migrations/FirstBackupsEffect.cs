using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Quantities;
using ControlPlane.Backups.Volumes;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Server.Migrations;

/// <summary>Sizes the first backups of the claims that get the default schedule.</summary>
/// <remarks>Agents of 0.7 do not measure a local volume, so a claim counts with its requested size.</remarks>
internal static class FirstBackupsEffect
{
    public static UpgradeEffect Effect { get; } = new(_ => true, Find,
        "a local claim without a schedule is backed up nightly, starting within a day, and each backup has all the "
        + "data that is in it",
        "check that the backup storage has space for the retention, or annotate a claim with "
        + $"{LocalVolumeAnnotations.BackupSchedule}={LocalVolumeAnnotations.NoSchedule}")
    {
        NeedsApproval = false,
    };

    private static IEnumerable<string> Find(CheckedObjects all)
    {
        if (!all.Servers.Select(server => server.Metrics).OfType<Scrape>().Any(HasVolumeStorage)) return [];
        var volumes = all.All<PersistentVolume>().ToDictionary(volume => volume.Metadata.Name);
        var claims = all.All<PersistentVolumeClaim>()
            .Where(claim => ScheduleState.GetsDefault(claim, volumes.GetValueOrDefault(claim.Spec.VolumeName ?? "")))
            .OrderByDescending(BytesOf).ToList();
        if (claims.Count == 0) return [];
        return
        [
            $"claims of {ByteSize.Format(claims.Sum(BytesOf))} in all",
            .. claims.Select(one => $"{one.Metadata.Namespace}/{one.Metadata.Name} ({ByteSize.Format(BytesOf(one))})"),
        ];
    }

    // After `backup setup`, a server omits the backup flags, and volumes share the cluster's storage.
    private static bool HasVolumeStorage(Scrape page) =>
        page.Series("controlplane_server_setting").Where(one => one.Label == "volume-backup-to").ToList() is [var flag]
            ? flag.Value != 0
            : page["controlplane_backup_last_success_timestamp_seconds"] is not null;

    // Claims can request any size, and their sum must not overflow.
    private static long BytesOf(PersistentVolumeClaim claim) =>
        claim.Spec.Resources.Requests?.GetValueOrDefault("storage") is { } size
            ? Math.Min(Quantity.Parse(size).Value, 1L << 46) : 0;
}
