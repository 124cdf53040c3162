using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Platform;
using ControlPlane.Server.Backups;
using ControlPlane.Server.Messages;

namespace ControlPlane.Server.Volumes;

/// <summary>Runs a claim's hooks, streams its files to the storage, and applies the retention.</summary>
internal sealed class VolumeBackupWriter(VolumeOperation operation, VolumeAgents agents, VolumeBackupSettings settings)
{
    // A variable, because an annotation would let anyone who can patch a pod run commands in it.
    private const string HookVariable = "CONTROLPLANE_BACKUP_HOOK", DirectoryVariable = "CONTROLPLANE_BACKUP_DIR";

    private readonly VolumeObjects _objects = operation.Objects;
    private readonly string _claim = operation.Item.As<VolumeBackup>().Spec.Claim;

    /// <summary>The UID keeps a namespace away from the backups of another cluster, or of an earlier team.</summary>
    public static string DirectoryOf(Namespace owner) => $"volumes/{owner.Metadata.Name}.{owner.Metadata.Uid}/";

    /// <param name="slots">Limits the concurrent copies. Hooks and absent agents hold no slot.</param>
    public async Task<JsonObject> RunAsync(SemaphoreSlim slots)
    {
        var owner = await _objects.GetAsync<Namespace>(null, operation.Namespace);
        var claim = await _objects.GetAsync<PersistentVolumeClaim>(operation.Namespace, _claim);
        var volume = await _objects.VolumeOfAsync(claim);
        await agents.ProbeAsync(volume);
        var subPath = await RunHooksAsync();

        var time = operation.Time.GetUtcNow().ToString("yyyyMMddTHHmmss.fffZ", CultureInfo.InvariantCulture);
        var file = $"{DirectoryOf(owner)}{_claim}/{time}{BackupWriter.Extension}";
        using var storage = settings.StorageOf(file);
        var (digest, stop) = ("", operation.Stop);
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
            ["message"] = await PruneAsync(storage, owner, Path.GetFileName(file)),
        };

        async Task ExportAsync(Stream plain)
        {
            digest = await agents.ExportAsync(volume, plain, subPath);

            // Otherwise the archive may lack files that the agent had already removed.
            var current = await _objects.FindAsync<PersistentVolume>(null, volume.Metadata.Name);
            if (current is { Status.Phase: not "Released" }) return;
            throw new CommandException($"claim {_claim} was moved or deleted during its backup; try again");
        }
    }

    // Returns the directory that the hooks have filled, or null for the whole volume.
    private async Task<string?> RunHooksAsync()
    {
        var directories = new HashSet<string?>();
        foreach (var pod in (await _objects.PodsOfAsync(operation.Namespace, _claim)).Where(pod => pod.IsBound))
        {
            var names = pod.Spec.Volumes.Where(volume => volume.ClaimNameIn(pod.Metadata.Name) == _claim)
                .Select(volume => volume.Name).ToList();
            var sidecars = pod.Spec.InitContainers.Where(container => container.RestartPolicy == "Always");
            foreach (var container in pod.Spec.Containers.Concat(sidecars))
            {
                if (!container.Env.Any(variable => variable.Name == HookVariable)
                    || !container.VolumeMounts.Any(mount => names.Contains(mount.Name))) continue;
                operation.Step = $"running the hook in pod {pod.Metadata.Name}";
                await agents.RunHookAsync(pod, container.Name, $"eval \"${{{HookVariable}?}}\"");
                directories.Add(container.Env.LastOrDefault(variable => variable.Name == DirectoryVariable)?.Value);
            }
        }

        return directories.Count < 2 ? directories.SingleOrDefault()
            : throw new CommandException($"the hooks of claim {_claim} differ in {DirectoryVariable}; use one value");
    }

    // Returns a problem, or null. The new file is exempt, because a wrong clock may have given others later names.
    private async Task<string?> PruneAsync(IBackupStorage storage, Namespace owner, string newest)
    {
        var count = settings.RetainedCount;
        if (owner.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupRetention) is { } text
            && !(int.TryParse(text, out count) && count > 0))
        {
            return $"no old backup was deleted; set the namespace's {LocalVolumeAnnotations.BackupRetention} "
                + $"to a positive number, not \"{Excerpt.Of(text, 20)}\"";
        }

        try
        {
            var expired = (await storage.ListAsync(operation.Stop)).Select(file => file.Name)
                .Where(name => name != newest && name.EndsWith(BackupWriter.Extension, StringComparison.Ordinal))
                .OrderDescending(StringComparer.Ordinal).Skip(count - 1).ToList();
            foreach (var backup in await _objects.ListAsync<VolumeBackup>(operation.Namespace))
            {
                if (backup.Spec.Claim != _claim) continue;
                if (expired.Contains(Path.GetFileName(backup.Status.File ?? ""))) await _objects.DeleteAsync(backup);
            }

            foreach (var name in expired) await storage.DeleteAsync(name, operation.Stop);
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return $"cannot delete old backups: {failure.Message}";
        }
    }
}
