using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client;
using ControlPlane.Platform;
using ControlPlane.Server.Backups;

namespace ControlPlane.Server.Volumes;

/// <summary>Runs a claim's hooks, streams its files to the storage, and applies the retention.</summary>
internal sealed class VolumeBackupWriter(VolumeOperation operation, VolumeAgents agents, VolumeBackupSettings settings)
{
    private readonly IResourceClient _client = operation.Client;
    private readonly CancellationToken _stop = operation.Stop;
    private readonly string _claim = operation.Item.As<VolumeBackup>().Spec.Claim;

    /// <param name="slots">Limits the concurrent copies. Hooks and absent agents hold no slot.</param>
    public async Task<JsonObject> RunAsync(SemaphoreSlim slots)
    {
        var claim = await _client.GetAsync<PersistentVolumeClaim>(operation.Namespace, _claim, _stop);
        var volume = await operation.Objects.VolumeOfAsync(claim);
        await agents.ProbeAsync(volume);
        var hooks = new BackupHooks(operation, _claim);
        var subPath = await hooks.RunAsync(agents.RunHookAsync);

        var file = (await BackupsAsync()).FileOf(operation.Time.GetUtcNow(), claim.Metadata.Uid);
        using var storage = settings.StorageOf(file);
        var digest = "";
        operation.Step = "waiting for other backups";
        await slots.WaitAsync(_stop);
        try
        {
            operation.Step = "copying";
            await StreamPipe.RunAsync(
                output => StreamPipe.RunAsync(ExportAsync,
                    plain => AgeFile.EncryptAsync(plain, output, [AgeKeys.PublicOf(settings.Keys[0])], _stop)),
                encrypted => storage.WriteAsync(Path.GetFileName(file), encrypted, _stop));
        }
        finally
        {
            slots.Release();
        }

        return new()
        {
            ["file"] = file,
            ["digest"] = digest,
            ["size"] = volume.Spec.Capacity!["storage"],
            ["storageClassName"] = claim.Spec.StorageClassName,
            ["accessModes"] = new JsonArray([.. claim.Spec.AccessModes.Select(mode => (JsonNode)mode)]),
        };

        // These checks run before the archive ends, so that a failure aborts the upload.
        async Task ExportAsync(Stream plain)
        {
            await hooks.GuardAsync(async () => digest = await agents.ExportAsync(volume, plain, subPath));

            // Otherwise the archive may lack files that the agent had already removed.
            var current = await _client.FindAsync<PersistentVolume>(null, volume.Metadata.Name, _stop);
            if (current is { Status.Phase: not VolumePhase.Released }) return;
            throw new VolumeCopyException($"claim {_claim} was moved or deleted during its backup; try again");
        }
    }

    public async Task<string?> PruneAsync(string newest) => await (await BackupsAsync()).PruneAsync(newest);

    private async Task<ClaimBackups> BackupsAsync()
    {
        var owner = await _client.GetAsync<Namespace>(null, operation.Namespace, _stop);
        return new(_client, settings, owner, _claim, _stop);
    }
}
