using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Platform;
using ControlPlane.Server.Backups;

namespace ControlPlane.Server.Volumes;

/// <summary>Runs a claim's hooks, streams its files to the storage, and applies the retention.</summary>
internal sealed class VolumeBackupWriter(VolumeOperation operation, VolumeAgents agents, VolumeBackupSettings settings)
{
    private readonly VolumeObjects _objects = operation.Objects;
    private readonly string _claim = operation.Item.As<VolumeBackup>().Spec.Claim;

    /// <param name="slots">Limits the concurrent copies. Hooks and absent agents hold no slot.</param>
    public async Task<JsonObject> RunAsync(SemaphoreSlim slots)
    {
        var claim = await _objects.GetAsync<PersistentVolumeClaim>(operation.Namespace, _claim);
        var volume = await _objects.VolumeOfAsync(claim);
        await agents.ProbeAsync(volume);
        var hooks = new BackupHooks(operation, _claim);
        var subPath = await hooks.RunAsync(agents.RunHookAsync);

        var file = (await BackupsAsync()).FileOf(operation.Time.GetUtcNow(), claim.Metadata.Uid);
        using var storage = settings.StorageOf(file);
        var digest = "";
        var stop = operation.Stop;
        operation.Step = "waiting for other backups";
        await slots.WaitAsync(stop);
        try
        {
            operation.Step = "copying";
            await StreamPipe.RunAsync(
                output => StreamPipe.RunAsync(ExportAsync,
                    plain => AgeFile.EncryptAsync(plain, output, [AgeKeys.PublicOf(settings.Keys[0])], stop)),
                encrypted => storage.WriteAsync(Path.GetFileName(file), encrypted, stop));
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

        async Task ExportAsync(Stream plain)
        {
            await hooks.GuardAsync(async () => digest = await agents.ExportAsync(volume, plain, subPath));

            // Otherwise the archive may lack files that the agent had already removed.
            var current = await _objects.FindAsync<PersistentVolume>(null, volume.Metadata.Name);
            if (current is { Status.Phase: not "Released" }) return;
            throw new VolumeCopyException($"claim {_claim} was moved or deleted during its backup; try again");
        }
    }

    public async Task<string?> PruneAsync(string newest) => await (await BackupsAsync()).PruneAsync(newest);

    private async Task<ClaimBackups> BackupsAsync() =>
        new(_objects, settings, await _objects.GetAsync<Namespace>(null, operation.Namespace), _claim, operation.Stop);
}
