using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Clients;
using ControlPlane.Platform;
using ControlPlane.Server.Backups;
using ControlPlane.Server.Messages;

namespace ControlPlane.Server.Volumes;

/// <summary>Runs a move or a restore. A new leader repeats it from the start, unless it was committed.</summary>
internal sealed class VolumeCopier(VolumeOperation operation, VolumeAgents agents, InProcessClient client)
{
    private readonly VolumeObjects _objects = operation.Objects;
    private readonly VolumeSwitch _switch = new(operation.Objects);
    private readonly string _copyName = VolumeSwitch.CopyNameOf(operation.Item.Uid);

    public async Task<JsonObject> MoveAsync()
    {
        var spec = operation.Item.As<VolumeMove>().Spec;
        var claim = await _objects.GetAsync<PersistentVolumeClaim>(operation.Namespace, spec.Claim);
        var source = await _objects.VolumeOfAsync(claim);
        if (source.Metadata.Name == _copyName || source.LocalNode == spec.Node) return ResultOf(source);
        await PodsToStopAsync(spec.Claim);
        await agents.ProbeAsync(source);
        var copy = await _switch.BeginAsync(
            operation.Item.Uid, claim, source, () => ChooseNodeAsync(spec.Claim, spec.Node, source.LocalNode));
        await agents.ProbeAsync(copy);
        await _switch.LockAsync(source, copy);
        await StopPodsAsync(spec.Claim, EvictAsync);

        // The source is read again, in case a pod was force-deleted and is still writing.
        var digest = await FillAsync(copy, archive => agents.ExportAsync(source, archive));
        if (digest != await agents.DigestAsync(source))
        {
            throw new CommandException("the copy differs from the source, which was kept; make sure that nothing "
                + $"writes to it on node {source.LocalNode}, and try again");
        }

        await _switch.CommitAsync(claim, source, copy);
        return ResultOf(copy);
    }

    public async Task<JsonObject> RestoreAsync(VolumeBackupSettings settings)
    {
        var spec = operation.Item.As<VolumeRestore>().Spec;
        var claim = spec.Replace == true
            ? await _objects.GetAsync<PersistentVolumeClaim>(operation.Namespace, spec.Claim)
            : await _objects.FindAsync<PersistentVolumeClaim>(operation.Namespace, spec.Claim);
        if (claim?.Spec.VolumeName == _copyName)
        {
            return ResultOf(await _objects.GetAsync<PersistentVolume>(null, _copyName));
        }

        var backup = spec.File is [_, ..] ? new() { File = spec.File } : await BackupOfAsync(spec);
        if (claim is null) return await RestoreNewAsync(settings, spec, backup);
        if (spec.Replace != true)
        {
            throw new CommandException($"claim {spec.Claim} exists; use another name, or --replace to delete its data");
        }

        var source = await _objects.VolumeOfAsync(claim);
        await PodsToStopAsync(spec.Claim);
        var copy = await DownloadAsync(settings, backup, claim, source, spec.Node);
        await _switch.LockAsync(source, copy);
        await StopPodsAsync(spec.Claim, _objects.DeleteAsync);
        await _switch.CommitAsync(claim, source, copy);
        return ResultOf(copy);
    }

    private JsonObject ResultOf(PersistentVolume volume) => new()
    {
        ["node"] = volume.LocalNode,
        ["message"] = operation.Progress.DoneBytes <= Quantity.Parse(volume.Spec.Capacity!["storage"]).Value ? null
            : $"the data exceeds the claim's {volume.Spec.Capacity["storage"]}, so writes may fail; expand the claim",
    };

    // The claim is created last, so that no pod sees a part of the data. A dry run checks its quota first.
    private async Task<JsonObject> RestoreNewAsync(
        VolumeBackupSettings settings, VolumeRestoreSpec spec, VolumeCopyStatus backup)
    {
        var document = new JsonObject { ["metadata"] = new JsonObject { ["name"] = spec.Claim } };
        var wanted = document.ObjectOrNew("spec");
        (wanted["storageClassName"], wanted["volumeName"]) = (backup.StorageClassName ?? "local", _copyName);
        wanted.SetTexts("accessModes", [.. backup.AccessModes.DefaultIfEmpty("ReadWriteOnce")]);
        wanted.ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = spec.Size ?? backup.Size;
        var claim = await _objects.CreateAsync<PersistentVolumeClaim>(operation.Namespace, document, dryRun: true);
        var copy = await DownloadAsync(settings, backup, claim, source: null, spec.Node);
        var storageClass = (await _objects.ListAsync<StorageClass>(null))
            .Find(one => one.Metadata.Name == claim.Spec.StorageClassName);
        await _switch.OfferAsync(copy, claimUid: null, storageClass?.ReclaimPolicy ?? "Delete");
        await _objects.CreateAsync<PersistentVolumeClaim>(operation.Namespace, document);
        return ResultOf(copy);
    }

    private async Task<VolumeCopyStatus> BackupOfAsync(VolumeRestoreSpec spec)
    {
        var owner = await _objects.GetAsync<Namespace>(
            null, spec.BackupNamespace is [_, ..] other ? other : operation.Namespace);
        var backup = await _objects.GetAsync<VolumeBackup>(owner.Metadata.Name, spec.Backup!);

        // A role with wildcards can write the status, and must not reach another namespace's files that way.
        var file = backup.Status.File;
        return file == $"{VolumeBackupWriter.DirectoryOf(owner)}{backup.Spec.Claim}/{Path.GetFileName(file)}"
            ? backup.Status
            : throw new CommandException($"backup {spec.Backup} has no file; choose one that has succeeded");
    }

    private async Task<PersistentVolume> DownloadAsync(VolumeBackupSettings settings, VolumeCopyStatus backup,
        PersistentVolumeClaim claim, PersistentVolume? source, string? node)
    {
        var copy = await _switch.BeginAsync(operation.Item.Uid, claim, source,
            () => ChooseNodeAsync(claim.Metadata.Name, node, preferred: source?.LocalNode));
        using var storage = settings.StorageOf(backup.File!);
        var (content, sizeBytes) = await storage.ReadAsync(Path.GetFileName(backup.File!), operation.Stop);
        var totalBytes = backup.TotalBytes ?? sizeBytes;
        try
        {
            var digest = await FillAsync(copy, archive => StreamPipe.CountAsync(content,
                bytes => operation.Progress = new((long)((double)bytes / sizeBytes * totalBytes), totalBytes),
                counted => AgeFile.DecryptAsync(counted, archive, settings.Keys, operation.Stop), operation.Stop));
            return digest == (backup.Digest ?? digest) ? copy
                : throw new InvalidDataException("its files are not those that were backed up; use another backup");
        }
        catch (InvalidDataException invalid)
        {
            var reason = invalid.Message.Replace("--identity", "--volume-backup-key-file");
            throw new CommandException($"cannot restore {backup.File}: {reason}");
        }
        finally
        {
            await content.DisposeAsync();
        }
    }

    // Returns the digest of what the destination has read back.
    private async Task<string> FillAsync(PersistentVolume copy, Func<Stream, Task> write)
    {
        operation.Step = $"copying to node {copy.LocalNode}";
        var digest = "";
        await StreamPipe.RunAsync(write, async archive => digest = await agents.ImportAsync(copy, archive));
        return digest;
    }

    private async Task<Node> ChooseNodeAsync(
        string claim, string? wanted, string? excluded = null, string? preferred = null)
    {
        var selectors = (await _objects.PodsOfAsync(operation.Namespace, claim))
            .SelectMany(pod => pod.Spec.NodeSelector?.ToList() ?? []).ToList();
        var nodes = (await _objects.ListAsync<Node>(null)).FindAll(node => node.IsReady && !node.Spec.Unschedulable
            && selectors.TrueForAll(label => node.Metadata.Labels?.GetValueOrDefault(label.Key) == label.Value));
        if (wanted is [_, ..])
        {
            return nodes.Find(node => node.Metadata.Name == wanted) ?? throw new CommandException(
                $"node {wanted} is missing, not ready, cordoned or outside the pods' nodeSelector; choose another");
        }

        var volumes = (await _objects.ListAsync<PersistentVolume>(null)).ToLookup(volume => volume.LocalNode);
        return nodes.Find(node => node.Metadata.Name == preferred)
            ?? nodes.Where(node => node.Metadata.Name != excluded && node.Spec.Taints.IsEmpty
                    && node.Metadata.Labels?.ContainsKey(Node.SimulatedLabel) != true)
                .MinBy(node => volumes[node.Metadata.Name].Count())
            ?? throw new CommandException("no other node is ready, untainted and fits the pods; name one with --node");
    }

    private async Task<List<Pod>> PodsToStopAsync(string claim)
    {
        var pods = (await _objects.PodsOfAsync(operation.Namespace, claim)).FindAll(pod => pod.IsBound);
        return pods.Find(pod => pod.IsAlive && (pod.Metadata.ControllerRef is null || pod.Spec.Volumes.Any(
            volume => volume.Ephemeral is not null && volume.ClaimNameIn(pod.Metadata.Name) == claim))) is { } lost
            ? throw new CommandException(
                $"pod {lost.Metadata.Name} would not be recreated with claim {claim}; delete the pod first")
            : pods;
    }

    private async Task StopPodsAsync(string claim, Func<Pod, Task> stop)
    {
        var pods = await PodsToStopAsync(claim);
        foreach (var pod in pods.Where(pod => pod.IsAlive)) await stop(pod);
        foreach (var pod in pods)
        {
            operation.Step = $"stopping pod {pod.Metadata.Name}";
            if (await _objects.FindAsync<Node>(null, pod.Spec.NodeName!) is { IsReady: false })
            {
                operation.Step += $"; if its node is lost for good, run: kubectl delete node {pod.Spec.NodeName}";
            }

            await Poll.UntilAsync(() => _objects.FindAsync<Pod>(operation.Namespace, pod.Metadata.Name),
                current => current?.Metadata.Uid != pod.Metadata.Uid || current.IsFinished,
                TimeSpan.FromMilliseconds(250), Timeout.InfiniteTimeSpan, operation.Time, operation.Stop);
        }
    }

    private async Task EvictAsync(Pod pod)
    {
        try
        {
            await client.EvictAsync(VolumeObjects.KeyOf(pod), pod.Metadata.Uid, operation.Stop);
        }
        catch (ApiException gone) when (gone.IsNotFound)
        {
            // Already deleted.
        }
    }
}
