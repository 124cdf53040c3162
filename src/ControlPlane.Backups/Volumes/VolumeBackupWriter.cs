using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Backups.Volumes;

/// <summary>Runs a claim's hooks, streams its files to the storage, and applies the retention.</summary>
internal sealed class VolumeBackupWriter(VolumeOperation operation, VolumeAgents agents, VolumeBackupSettings settings,
    BackupOwner owner, BackupDirectories directories)
{
    private const int AttemptsMax = 3;

    // A volume that takes this long to read would most likely change again.
    private static readonly TimeSpan RetryPeriod = TimeSpan.FromMinutes(15);

    private static readonly TimeSpan FailoverTime = TimeSpan.FromMinutes(1);

    private readonly IResourceClient _client = operation.Client;
    private readonly CancellationToken _stop = operation.Stop;
    private readonly string _claim = operation.Item.As<VolumeBackup>().Spec.Claim;

    /// <param name="slots">Limits the concurrent copies. Hooks and absent agents hold no slot.</param>
    public async Task<JsonObject> RunAsync(SemaphoreSlim slots)
    {
        var claim = await _client.GetAsync<PersistentVolumeClaim>(operation.Namespace, _claim, _stop);
        var (source, primary) = await SourceOfAsync(claim);
        var volume = await operation.Objects.VolumeOfAsync(source);
        await agents.ProbeAsync(volume);
        var hooks = new BackupHooks(operation, source.Metadata.Name);
        var hookOutput = "";
        var subPath = await hooks.RunAsync(
            async (pod, container, script) => hookOutput = await agents.RunHookAsync(pod, container, script));

        var mayPause = !hooks.HasRun && DatabaseClaimName.Parse(_claim) is null && await CanPauseAsync(volume);
        var stored = BackupsIn(await NamespaceAsync());
        var file = stored.FileOf(operation.Time.GetUtcNow(), claim.Metadata.Uid);
        var digest = "";
        var lackedMount = await LacksMountAsync();
        string? cleanupProblem;
        operation.Step = "waiting for other backups";
        await slots.WaitAsync(_stop);
        try
        {
            await CopyAsync(stored, file, Quantity.Parse(volume.Spec.Capacity!["storage"]).Value, ExportAsync);
        }
        finally
        {
            slots.Release();
            cleanupProblem = await hooks.CleanUpAsync(agents.RunHookAsync);
        }

        if (WalFile.StartIn(hookOutput) is { } first && operation.Progress.Missed is null)
        {
            await MarkAsBaseAsync(file, DatabaseVolumes.ChainOf(volume, primary), first, await ImageOfAsync(claim));
        }

        operation.Reason = operation.Progress.Missed is null ? BackupOutcome.Stored : BackupOutcome.FilesChanged;
        var message = operation.Progress.Missed is not { } missed ? cleanupProblem
            : $"incomplete: {missed}; add a backup hook, or stop its writers";
        if (lackedMount || await LacksMountAsync())
        {
            message = $"{message}{(message is null ? "" : "; also, ")}this backup is not safe, because the backup "
                + "directory lacks its mount; an administrator finds the remedy with `controlplane doctor`";
        }

        return new()
        {
            ["file"] = file,
            ["message"] = message,
            ["digest"] = digest,
            ["size"] = volume.Spec.Capacity!["storage"],
            ["storageClassName"] = claim.Spec.StorageClassName,
            ["accessModes"] = new JsonArray([.. claim.Spec.AccessModes.Select(mode => (JsonNode)mode)]),
        };

        // These checks run before the archive ends, so that a failure aborts the upload.
        async Task ExportAsync(Stream plain)
        {
            await hooks.GuardAsync(async () => digest = mayPause
                ? await agents.ExportMomentAsync(volume, plain)
                : await agents.ExportAsync(volume, plain, subPath));
            await RequireAsync(volume);
        }
    }

    public async Task<string?> PruneAsync(string newest)
    {
        var team = await NamespaceAsync();
        return await BackupsIn(team).PruneAsync(_client, team, newest, await LacksMountAsync());
    }

    /// <summary>After a missed pause, the agent does not pause for an hour, so a retry would fail too.</summary>
    /// <param name="attempt">The one that was incomplete, from 1.</param>
    public static bool MayRetry(TransferReport report, int attempt, TimeSpan elapsed) =>
        !report.HasMissedPause && attempt < AttemptsMax && elapsed < RetryPeriod;

    // Agents do so since the release in which they began to keep volumes.
    private async Task<bool> CanPauseAsync(PersistentVolume volume) =>
        await _client.FindAsync<Node>(null, volume.LocalNode!, _stop) is { } node && KeptVolume.IsSupportedBy(node);

    private async Task<bool> LacksMountAsync() =>
        (await directories.UpdateAsync(settings.Location, _client, _stop)).LacksMount;

    // The claim of a replicated database stands for that of its primary.
    private async Task<(PersistentVolumeClaim Claim, Pod? Primary)> SourceOfAsync(PersistentVolumeClaim claim)
    {
        var members = await Poll.UntilAsync(() => operation.Objects.DatabasePodsOfAsync(claim),
            pods => !IsReplicated(pods) || DatabaseMembers.PrimaryOf(pods.Select(one => one.Pod)) is not null,
            TimeSpan.FromSeconds(1), FailoverTime, operation.Time, _stop);
        if (!IsReplicated(members)) return (claim, null);
        var primary = DatabaseMembers.PrimaryOf(members.Select(one => one.Pod))
            ?? throw new VolumeCopyException("the database has no primary; see `controlplane app status`");
        var name = members.Find(one => ReferenceEquals(one.Pod, primary)).Claim;
        return (await _client.GetAsync<PersistentVolumeClaim>(operation.Namespace, name, _stop), primary);

        static bool IsReplicated(List<(Pod Pod, string Claim)> pods) =>
            pods.Exists(one => DatabaseVolumes.HistoryOf(one.Pod) is not null);
    }

    // A cluster that is restored from before an upgrade knows no image that can open this backup.
    private async Task<string?> ImageOfAsync(PersistentVolumeClaim claim)
    {
        if (DatabaseClaimName.Parse(claim.Metadata.Name) is not { } database) return null;
        var set = await _client.FindAsync(new(StatefulSet.Resource, operation.Namespace, database.Server), _stop);
        return set is null ? null : DatabaseObjects.DeclaredImageOf(set.ToDocument());
    }

    private async Task MarkAsBaseAsync(string file, string chain, long firstSegment, string? image)
    {
        var marker = new WalFile(BackupName.Parse(file)!.Time, owner.Id, WalFile.HashOf(_claim),
            chain, firstSegment, Last: null);
        using var storage = settings.StorageOf(WalFile.PrefixOf(await NamespaceAsync()));
        var lines = image is null ? $"{file}\n" : $"{file}\n{WalFile.ImagePrefix}{image}\n";
        using var content = new MemoryStream(Encoding.UTF8.GetBytes(lines));
        await storage.WriteAsync(marker.Name, content, _stop);
    }

    // An archive cannot take back what it has, so reading changed files again starts a new one.
    private async Task CopyAsync(ClaimBackups stored, string file, long capacityBytes, Func<Stream, Task> export)
    {
        // An agent before 0.8 may not have reported the volume's usage yet.
        using var storage = settings.Location.Open(Path.GetDirectoryName(file)!,
            () => operation.Progress.TotalBytes is > 0 and var usedBytes ? usedBytes : capacityBytes);
        var started = operation.Time.GetTimestamp();
        operation.Step = "copying";
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await StreamPipe.RunAsync(
                    output => StreamPipe.RunAsync(plain => ExportAsync(plain, attempt),
                        plain => AgeFile.EncryptAsync(plain, output, settings.Recipients, _stop)),
                    encrypted => storage.WriteAsync(Path.GetFileName(file), encrypted, _stop));
                return;
            }
            catch (VolumeChangedException)
            {
                operation.Step = $"copying again, because {operation.Progress.Missed}";
            }
        }

        async Task ExportAsync(Stream plain, int attempt)
        {
            await export(plain);
            if (operation.Progress.Missed is null) return;
            var mayRetry = MayRetry(operation.Progress, attempt, operation.Time.GetElapsedTime(started));
            if (mayRetry) throw new VolumeChangedException();
            await stored.MarkIncompleteAsync(file);
        }
    }

    // Otherwise the archive may lack files that the agent had already removed.
    private async Task RequireAsync(PersistentVolume volume)
    {
        var current = await _client.FindAsync<PersistentVolume>(null, volume.Metadata.Name, _stop);
        if (current is { Status.Phase: not VolumePhase.Released }) return;
        throw new VolumeCopyException($"claim {_claim} was moved or deleted during its backup; try again");
    }

    private Task<Namespace> NamespaceAsync() => _client.GetAsync<Namespace>(null, operation.Namespace, _stop);

    private ClaimBackups BackupsIn(Namespace team) => new(settings, owner, ClaimBackups.PrefixOf(team, _claim), _stop);

    private sealed class VolumeChangedException : Exception;
}
