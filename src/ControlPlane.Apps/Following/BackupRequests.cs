using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Releases;

namespace ControlPlane.Apps.Following;

/// <summary>Requests the backups of one claim with the user's permissions, and waits for them.</summary>
/// <param name="keepLock">Called during a wait.</param>
internal sealed class BackupRequests(AppStore store, string claim, Func<CancellationToken, Task> keepLock)
{
    // A cluster without a destination fails a backup at once. A large one must not delay a release.
    private static readonly TimeSpan ReleaseWaitMax = TimeSpan.FromSeconds(15);

    /// <param name="schedule">Null to remove it.</param>
    public async Task ScheduleAsync(string? schedule, CancellationToken stop)
    {
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.BackupSchedule] = schedule;
        await store.Client.MergePatchAsync(store.KeyOf(PersistentVolumeClaim.Resource, claim), patch, stop);
    }

    /// <summary>Returns the claim's backups, oldest first, without those of an earlier claim of its name.</summary>
    public async Task<List<VolumeBackup>> ListAsync(CancellationToken stop)
    {
        var stored = await store.Client.GetAsync<PersistentVolumeClaim>(store.Namespace, claim, stop);
        return [.. (await store.Client.ListAsync<VolumeBackup>(new(store.Namespace), stop))
            .Where(backup => backup.Spec.Claim == claim)
            .Where(backup => backup.Metadata.CreationTimestamp >= stored.Metadata.CreationTimestamp)
            .OrderBy(backup => (backup.Metadata.CreationTimestamp, backup.Status.CompletionTime))];
    }

    /// <summary>Starts a backup, and returns it once it has ended, or as it is after the timeout.</summary>
    public async Task<VolumeBackup> RunAsync(TimeSpan timeout, CancellationToken stop)
    {
        var document = new JsonObject
        {
            ["metadata"] = new JsonObject { ["generateName"] = $"{claim}-" },
            ["spec"] = new JsonObject { ["claim"] = claim },
        };
        var name = (await store.Client.CreateAsync<VolumeBackup>(store.Namespace, document, stop)).Metadata.Name;
        return await Poll.UntilAsync(ReadAsync, now => now.Status.CompletionTime is not null,
            ProcessFollower.PollInterval * 2, timeout, TimeProvider.System, stop);

        async Task<VolumeBackup> ReadAsync()
        {
            await keepLock(stop);
            return await store.Client.GetAsync<VolumeBackup>(store.Namespace, name, stop);
        }
    }

    /// <summary>Only administrators can read the destination, so it starts a backup unless the last worked.</summary>
    /// <param name="subject">Starts the line that reports a new backup.</param>
    /// <returns>Why the claim is not backed up, or null.</returns>
    public async Task<string?> CheckAsync(
        string subject, string schedule, TerminalWriter output, CancellationToken stop)
    {
        if (await ListAsync(stop) is [.., { Status.Phase: not VolumeCopyPhase.Failed }]) return null;
        var backup = await RunAsync(ReleaseWaitMax, stop);
        if (backup.Status.Phase == VolumeCopyPhase.Failed) return backup.Status.Message;
        output.WriteLine(backup.Status.Phase == VolumeCopyPhase.Succeeded
            ? $"{subject}: backed up, with the schedule \"{schedule}\""
            : $"{subject}: volumebackup/{backup.Metadata.Name} has not finished yet");
        return null;
    }
}
