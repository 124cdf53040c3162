using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Health.Surveys;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>Creates and grows the claims that a release mounts, and schedules their backups.</summary>
internal static class VolumeSteps
{
    private static ResourceDescriptor Claims => PersistentVolumeClaim.Resource;

    public static OperationStep Check(AppWorld world, AppVersion version) =>
        All(AppVolume.AllOf(version).Select(volume => Check(world, volume)));

    public static OperationStep? CreateMissing(AppWorld world, AppVersion version) => AppVolume.AllOf(version)
        .Where(volume => !volume.IsExternal && world.Snapshot.Find(Claims, volume.Claim) is null)
        .FirstStep(volume => Create(Claims, NewClaim(world, volume)));

    /// <summary>Only a deploy does, so that a rollback leaves an existing claim as it is.</summary>
    public static OperationStep ApplySettings(AppWorld world, AppVersion version) => All(
        AppVolume.AllOf(version).Where(volume => world.IsDeploy && !volume.IsExternal)
            .Select(volume => ApplySettings(world, volume)));

    private static OperationStep? Check(AppWorld world, AppVolume volume)
    {
        var claim = world.Snapshot.Find(Claims, volume.Claim);
        if (volume.IsExternal)
        {
            if (claim is not null) return null;
            throw new UserException($"{Appfile.FileName}: volumes.{volume.Name}.claim is \"{volume.Claim}\", "
                + $"which the namespace {world.Namespace} does not have; create it, or remove that field");
        }

        // A restore creates a claim without labels. Its name shows that it is meant for this app.
        var owner = claim.TextOrNull("metadata", "labels", AppLabels.App) ?? world.Name;
        if (owner != world.Name) throw new UserException($"pvc/{volume.Claim} {AppObjects.ClashWith(world.Name)}");
        return claim is null ? DryRun(Claims, NewClaim(world, volume)) : null;
    }

    private static JsonObject NewClaim(AppWorld world, AppVolume volume) =>
        AppObjects.NewClaim(world.Name, volume.Claim, volume.Size ?? SettingDefaults.VolumeSize);

    private static OperationStep ApplySettings(AppWorld world, AppVolume volume)
    {
        var stored = world.Snapshot.Find(Claims, volume.Claim)!;
        var (schedule, scheduleProblem) = ScheduleOf(world, volume);
        var present = stored.Text("spec", "resources", "requests", "storage");
        var size = volume.Size ?? present;
        var step = Apply(present);
        if (Quantity.Parse(size) > Quantity.Parse(present))
        {
            step = new Attempt(Apply(size),
                status => All(Apply(present), Keeps($"it keeps {present}: {status.Message}")));
        }

        var shrinks = Quantity.Parse(size) < Quantity.Parse(present);
        return All(step, shrinks ? Keeps($"it has {present}, and a claim cannot shrink") : null, scheduleProblem);

        OperationStep Keeps(string problem) => Warn($"the volume {volume.Name} does not get {size}: {problem}");

        OperationStep Apply(string storage) => All(Edit(Claims, stored, claim =>
        {
            claim.Metadata().ObjectOrNew("labels")[AppLabels.App] = world.Name;
            claim.Annotate(LocalVolumeAnnotations.BackupSchedule, schedule);
            claim.Object("spec", "resources", "requests")!["storage"] = storage;
        }));
    }

    // The schedule is set even without a destination, so that backups start once there is one.
    private static (string? Schedule, OperationStep? Warning) ScheduleOf(AppWorld world, AppVolume volume)
    {
        if (volume.IsBackupDisabled) return default;
        var claim = world.Snapshot.Find<PersistentVolumeClaim>(volume.Claim)!;
        var present = claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupSchedule);

        // A schedule that no setting has chosen is the user's.
        var former = AppVolume.AllOf(world.Current?.Version).Find(one => one.Claim == volume.Claim);
        var wanted = volume.BackupSchedule ?? (present == former?.BackupSchedule ? null : present);
        if (wanted is not null || DisposableClaims.Includes(claim.Metadata)) return (wanted, null);
        var isLocal = AppObjects.IsLocal(claim, world.Snapshot.Find<StorageClass>(claim.ClassName));
        return isLocal ? (SettingDefaults.VolumeBackup, null) : (null, Warn(
            $"the volume {volume.Name} is not backed up: its class is not local; back it up there, and set "
            + "`backup: false`"));
    }
}
