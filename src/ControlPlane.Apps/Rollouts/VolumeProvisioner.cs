using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Creates, grows and schedules the backups of the claims that one release mounts.</summary>
internal sealed class VolumeProvisioner(ReleaseContext context, AppVersion app)
{
    private readonly List<(AppVolume Volume, string Schedule)> _scheduled = [];

    private AppStore Store => context.Store;

    /// <summary>Finds missing claims, name clashes and missing permissions before anything changes.</summary>
    public static async Task ValidateAsync(AppStore store, AppVersion app, CancellationToken stop)
    {
        foreach (var volume in AppVolume.AllOf(app))
        {
            if (!volume.IsExternal)
            {
                await store.ClaimAsync(volume.Claim, volume.Size ?? SettingDefaults.VolumeSize, stop, isDryRun: true);
            }
            else if (await store.Client.FindAsync<PersistentVolumeClaim>(store.Namespace, volume.Claim, stop) is null)
            {
                throw new UserException($"{Appfile.FileName}: volumes.{volume.Name}.claim is \"{volume.Claim}\", "
                    + $"which the namespace {store.Namespace} does not have; create it, or remove that field");
            }
        }
    }

    /// <param name="current">The version that the release replaces, or null.</param>
    /// <param name="appliesSettings">False for a rollback, which leaves an existing claim as it is.</param>
    public async Task ProvideAsync(AppVersion? current, bool appliesSettings, CancellationToken stop)
    {
        foreach (var volume in AppVolume.AllOf(app).Where(volume => !volume.IsExternal))
        {
            var claim = await Store.ClaimAsync(volume.Claim, volume.Size ?? SettingDefaults.VolumeSize, stop);
            if (!appliesSettings) continue;
            if (volume.Size is { } size && await Store.ResizeAsync(claim, size, stop) is { } problem)
            {
                context.Error.WriteLine($"warning: the volume {volume.Name} does not get {size}: {problem}");
            }

            var former = AppVolume.AllOf(current).Find(one => one.Claim == volume.Claim);
            await ScheduleAsync(volume, former, claim.As<PersistentVolumeClaim>(), stop);
        }
    }

    /// <summary>Warns of each schedule that does not work. Call it once the release is committed.</summary>
    public async Task CheckBackupsAsync(CancellationToken stop)
    {
        foreach (var (volume, schedule) in _scheduled)
        {
            try
            {
                // A claim has no files until its first pod has run.
                var claim = await Store.Client.GetAsync<PersistentVolumeClaim>(Store.Namespace, volume.Claim, stop);
                if (claim.Status.Phase != ClaimPhase.Bound) continue;
                var problem = await BackupsOf(volume).CheckAsync($"volume {volume.Name}", schedule, context.Out, stop);
                if (problem is not null) WarnOfNoBackup(volume, problem);
            }
            catch (ApiException failure)
            {
                WarnOfNoBackup(volume, failure.Message);
            }
        }
    }

    // The schedule is set even without a destination, so that backups start once there is one.
    private async Task ScheduleAsync(
        AppVolume volume, AppVolume? former, PersistentVolumeClaim claim, CancellationToken stop)
    {
        var present = claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupSchedule);

        // A schedule that no setting has chosen is the user's.
        var kept = present == former?.BackupSchedule ? null : present;
        var wanted = volume.IsBackupDisabled ? null : volume.BackupSchedule ?? kept;
        if (wanted is null && !volume.IsBackupDisabled && !DisposableClaims.Includes(claim.Metadata))
        {
            if (await Store.IsLocalAsync(claim, stop)) wanted = SettingDefaults.VolumeBackup;
            else WarnOfNoBackup(volume, "its class is not local; back it up there, and set `backup: false`");
        }

        try
        {
            if (wanted != present) await BackupsOf(volume).ScheduleAsync(wanted, stop);
            if (wanted is [_, ..]) _scheduled.Add((volume, wanted));
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            if (present is null) WarnOfNoBackup(volume, denied.Message);
            else context.Error.WriteLine($"warning: the volume {volume.Name} keeps its schedule: {denied.Message}");
        }
    }

    private BackupRequests BackupsOf(AppVolume volume) => new(Store, volume.Claim, _ => Task.CompletedTask);

    private void WarnOfNoBackup(AppVolume volume, string problem) =>
        context.Error.WriteLine($"warning: the volume {volume.Name} is not backed up: {problem}");
}
