using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Releases;
using ControlPlane.Client;
using ControlPlane.Databases.Objects;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Schedules the backups of a running database, and warns if they do not work.</summary>
internal sealed class DatabaseBackups(
    ReleaseContext context, DatabaseObjects database, Func<CancellationToken, Task> keepLock)
{
    // A cluster without a destination fails a backup at once. A large database must not delay the release.
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(15);

    private AppStore Store => context.Store;

    private string? Schedule => database.BackupSchedule;

    /// <summary>Sets the schedule even without a destination, so that backups start once there is one.</summary>
    public async Task ScheduleAsync(CancellationToken stop)
    {
        string? problem;
        try
        {
            problem = Schedule is null ? null : await CheckAsync(stop);
            var patch = new JsonObject();
            var annotations = patch.Metadata().ObjectOrNew("annotations");
            annotations[LocalVolumeAnnotations.BackupSchedule] = Schedule;
            var key = Store.KeyOf(PersistentVolumeClaim.Resource, database.Claim);
            await Store.Client.MergePatchAsync(key, patch, stop);
        }
        catch (ApiException rejected) when (rejected.Status.Code is 403 or 404)
        {
            problem = rejected.Message;
        }

        if (problem is null) return;
        context.Error.WriteLine($"warning: {database.Engine.Name} is not backed up: {problem}");
    }

    // Only administrators can read the destination, so this starts a backup unless the last one has worked.
    private async Task<string?> CheckAsync(CancellationToken stop)
    {
        var claim = await Store.Client.GetAsync<PersistentVolumeClaim>(Store.Namespace, database.Claim, stop);
        var last = (await Store.Client.ListAsync<VolumeBackup>(new(Store.Namespace), stop))
            .Where(backup => backup.Spec.Claim == database.Claim)
            .Where(backup => backup.Metadata.CreationTimestamp >= claim.Metadata.CreationTimestamp)
            .MaxBy(backup => (backup.Metadata.CreationTimestamp, backup.Status.CompletionTime));
        if (last is { Status.Phase: not VolumeCopyPhase.Failed }) return null;

        var document = new JsonObject
        {
            ["metadata"] = new JsonObject { ["generateName"] = $"{database.Claim}-" },
            ["spec"] = new JsonObject { ["claim"] = database.Claim },
        };
        var name = (await Store.Client.CreateAsync<VolumeBackup>(Store.Namespace, document, stop)).Metadata.Name;
        var status = await Poll.UntilAsync(StatusAsync, now => now.CompletionTime is not null,
            ProcessFollower.PollInterval * 2, WaitMax, TimeProvider.System, stop);
        if (status.Phase == VolumeCopyPhase.Failed) return status.Message;
        context.Out.WriteLine(status.Phase == VolumeCopyPhase.Succeeded
            ? $"{database.Engine.Name}: backed up, with the schedule \"{Schedule}\""
            : $"{database.Engine.Name}: volumebackup/{name} has not finished yet");
        return null;

        async Task<VolumeCopyStatus> StatusAsync()
        {
            await keepLock(stop);
            return (await Store.Client.GetAsync<VolumeBackup>(Store.Namespace, name, stop)).Status;
        }
    }
}
