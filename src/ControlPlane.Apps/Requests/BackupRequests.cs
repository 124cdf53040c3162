using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Requests;

/// <summary>Requests the backups of one claim with the user's permissions, and waits for them.</summary>
internal sealed class BackupRequests(AppStore store, string claim)
{
    // A cluster without a destination fails a backup at once. A large one must not delay a release.
    private static readonly TimeSpan ReleaseWaitMax = TimeSpan.FromSeconds(15);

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
        return await Poll.UntilAsync(() => store.Client.GetAsync<VolumeBackup>(store.Namespace, name, stop),
            now => now.Status.CompletionTime is not null,
            AppStore.PollInterval * 2, timeout, TimeProvider.System, stop);
    }

    /// <summary>Warns of each claim of a release whose schedule does not work.</summary>
    public static async Task CheckAllAsync(
        AppStore store, AppVersion app, TerminalWriter output, TerminalWriter error, CancellationToken stop)
    {
        foreach (var database in AppDatabase.AllOf(app).Where(one => !one.IsExternal))
        {
            await CheckAsync(database.Claim, database.Engine.Name, article: "");
        }

        foreach (var volume in AppVolume.AllOf(app).Where(one => !one.IsExternal))
        {
            await CheckAsync(volume.Claim, $"volume {volume.Name}", "the ");
        }

        async Task CheckAsync(string name, string subject, string article)
        {
            string? problem;
            try
            {
                problem = await new BackupRequests(store, name).CheckAsync(subject, output, stop);
            }
            catch (ApiException failure)
            {
                problem = failure.Message;
            }

            if (problem is not null) error.WriteLine($"warning: {article}{subject} is not backed up: {problem}");
        }
    }

    /// <summary>Only administrators can read the destination, so it starts a backup unless the last worked.</summary>
    /// <param name="subject">Starts the line that reports a new backup.</param>
    /// <returns>Why the claim is not backed up, or null.</returns>
    private async Task<string?> CheckAsync(string subject, TerminalWriter output, CancellationToken stop)
    {
        // A claim has no files until its first pod has run.
        var stored = await store.Client.GetAsync<PersistentVolumeClaim>(store.Namespace, claim, stop);
        var schedule = stored.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupSchedule);
        var isScheduled = schedule is not (null or "" or LocalVolumeAnnotations.NoSchedule);
        if (stored.Status.Phase != ClaimPhase.Bound || !isScheduled) return null;
        if (await ListAsync(stop) is [.., { Status.Phase: not VolumeCopyPhase.Failed }]) return null;
        var backup = await RunAsync(ReleaseWaitMax, stop);
        if (backup.Status.Phase == VolumeCopyPhase.Failed) return backup.Status.Message;
        output.WriteLine(backup.Status.Phase == VolumeCopyPhase.Succeeded
            ? $"{subject}: backed up, with the schedule \"{schedule}\""
            : $"{subject}: volumebackup/{backup.Metadata.Name} has not finished yet");
        return null;
    }
}
