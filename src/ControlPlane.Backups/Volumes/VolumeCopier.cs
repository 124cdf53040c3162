using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Clients;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;

namespace ControlPlane.Backups.Volumes;

/// <summary>Runs a move or a restore. A new leader repeats it from the start, unless it was committed.</summary>
internal sealed class VolumeCopier(VolumeOperation operation, VolumeAgents agents, InProcessClient client)
{
    // For a mount. A download from S3 resumes by itself.
    private static readonly TimeSpan StorageIdleTimeout = TimeSpan.FromMinutes(1);

    private readonly List<string?> _warnings = [];
    private readonly CancellationToken _stop = operation.Stop;
    private readonly VolumeSwitch _switch = new(client, operation.Stop);
    private readonly string _copyName = VolumeSwitch.CopyNameOf(operation.Item.Uid);
    private string? _file;
    private WalRecovery? _recovery;
    private bool _isOfOtherClaim;

    /// <summary>Adds a warning to the result.</summary>
    public void Warn(string warning) => _warnings.Add(warning);

    public async Task<JsonObject> MoveAsync(VolumeMoveSpec spec)
    {
        var claim = await client.GetAsync<PersistentVolumeClaim>(operation.Namespace, spec.Claim, _stop);
        var source = await operation.Objects.VolumeOfAsync(claim);

        // The previous leader has committed this move, or there is nothing to move.
        if (source.Metadata.Name == _copyName || source.LocalNode == spec.Node) return ResultOf(source);

        // Check the pods and both agents first, so that a move that cannot work causes no downtime.
        var pods = await PodsToStopAsync(spec.Claim);
        await agents.ProbeAsync(source);
        var copy = await BeginAsync(claim, source, spec.Node, excluded: source.LocalNode);
        await agents.ProbeAsync(copy);
        _warnings.Add(await new ImagePrefetch(operation).RunAsync(pods, copy.LocalNode!));

        // Lock before evicting, or the replacements of the pods would start on the source and write to it.
        await _switch.LockAsync(source, copy);
        await StopPodsAsync(spec.Claim, EvictAsync);

        var (digest, loss) = await TransferAsync(source, copy);
        if (loss is not null)
        {
            throw new VolumeCopyException($"node {copy.LocalNode} cannot {loss}, so the source was kept; choose a "
                + "node whose agent has root, and whose file system has extended attributes");
        }

        // The source is read again, in case a pod was force-deleted and is still writing.
        if (digest != await agents.DigestAsync(source))
        {
            throw new VolumeCopyException("the copy differs from the source, which was kept; make sure that nothing "
                + $"writes to it on node {source.LocalNode}, and try again");
        }

        await _switch.CommitAsync(claim, source, copy);
        return ResultOf(copy);
    }

    /// <param name="openStorage">Called only for a backup, since the other sources need no storage.</param>
    public async Task<JsonObject> RestoreAsync(
        VolumeRestoreSpec spec, KeptCatalog kept, Func<Task<(VolumeBackupSettings, BackupOwner)>> openStorage)
    {
        var claim = await client.FindAsync<PersistentVolumeClaim>(operation.Namespace, spec.Claim, _stop);
        if (claim is null && spec.Replace == true)
        {
            throw new VolumeCopyException($"claim {spec.Claim} does not exist; to create it, leave out --replace");
        }

        // The previous leader has committed this restore.
        if (claim?.Spec.VolumeName == _copyName)
        {
            await CleanUpAsync();
            return ResultOf(await client.GetAsync<PersistentVolume>(null, _copyName, _stop));
        }

        if (claim is not null && await SelectsPreviousAsync(spec)) return await RestorePreviousAsync(claim, spec);

        if (RecoveryTarget.OfBackupName(spec.Backup) is { History: { } id } target && KeptVolume.IsId(id))
        {
            if (target.Time is not null) throw new VolumeCopyException($"{id} has only one state; leave out --time");
            return await RestoreRemovedAsync(spec, claim, await FindRemovedAsync(kept, id));
        }

        var (settings, owner) = await openStorage();
        var finder = new RestoreSource(operation, settings, owner);
        var backup = await finder.FindAsync(operation.Item.As<VolumeRestore>());
        _warnings.AddRange(finder.Warnings);
        _recovery = finder.Recovery;
        _file = backup.File;
        return await RestoreIntoAsync(
            spec, claim, backup, (wanted, source) => DownloadAsync(settings, backup, wanted, source, spec.Node));
    }

    /// <param name="createCopy">Gets the claim and its present volume, or null, and returns the verified copy.</param>
    private async Task<JsonObject> RestoreIntoAsync(VolumeRestoreSpec spec, PersistentVolumeClaim? claim,
        VolumeCopyStatus backup, Func<PersistentVolumeClaim, PersistentVolume?, Task<PersistentVolume>> createCopy)
    {
        if (claim is null) return await RestoreNewAsync(spec, backup, created => createCopy(created, null));
        if (spec.Replace != true)
        {
            throw new VolumeCopyException(
                $"claim {spec.Claim} exists; use another name, or --replace to replace its data");
        }

        var source = await operation.Objects.VolumeOfAsync(claim);
        return await ReplaceAsync(claim, source, () => createCopy(claim, source));
    }

    private async Task<KeptCopy> FindRemovedAsync(KeptCatalog kept, string id)
    {
        var team = await RestoreSource.NamespaceOfAsync(operation, operation.Item.As<VolumeRestore>());
        var (copies, silentNodes) = await kept.ListAsync(team);
        var silence = silentNodes.Count == 0 ? "" : $", and node {silentNodes[0]} has not responded";
        return copies.Find(copy => copy.Volume.Id == id) ?? throw new VolumeCopyException(
            $"nothing was changed, because no node keeps a volume {id} that this namespace may read{silence}; see "
            + "`controlplane backup histories`. Those of a deleted namespace need `controlplane backup grant`");
    }

    private Task<JsonObject> RestoreRemovedAsync(VolumeRestoreSpec spec, PersistentVolumeClaim? claim, KeptCopy kept)
    {
        var backup = new VolumeCopyStatus
        {
            Size = kept.Volume.Size,
            TotalBytes = kept.Volume.UsedBytes,
            StorageClassName = kept.Volume.StorageClassName,
            AccessModes = kept.Volume.AccessModes,
        };
        _isOfOtherClaim = true;
        return RestoreIntoAsync(spec, claim, backup, async (target, source) =>
        {
            var copy = await BeginRestoreAsync(backup, target, source, spec.Node);
            var expected = "";
            var (digest, loss) =
                await FillAsync(copy, async archive => expected = await agents.ExportAsync(kept, archive));
            if (loss is not null) _warnings.Add($"metadata was lost: node {copy.LocalNode} cannot {loss}");
            return digest == expected ? copy
                : throw new VolumeCopyException($"the copy differs from {kept.Volume.Id}; try again");
        });
    }

    private async Task<bool> SelectsPreviousAsync(VolumeRestoreSpec spec) =>
        spec is { Replace: true, Backup: { } name } && PreviousClaim.OriginalOf(name) == spec.Claim
        && (spec.BackupNamespace is null or "" || spec.BackupNamespace == operation.Namespace)
        && await client.FindAsync<VolumeBackup>(operation.Namespace, name, _stop) is null;

    private async Task<PersistentVolumeClaim?> FindPreviousAsync(PersistentVolumeClaim claim, string name)
    {
        var kept = await client.FindAsync<PersistentVolumeClaim>(operation.Namespace, name, _stop);
        return kept is not null && (PreviousClaim.IsOf(kept, claim) || PreviousClaim.IsOfDeleted(kept)) ? kept : null;
    }

    // A copy and not a swap, because the agent never lets a claim return to a directory that it has left.
    private async Task<JsonObject> RestorePreviousAsync(PersistentVolumeClaim claim, VolumeRestoreSpec spec)
    {
        var previous = await FindPreviousAsync(claim, spec.Backup!) ?? throw new VolumeCopyException(
            $"no data from before a restore of claim {spec.Claim} is kept in {spec.Backup}; restore a backup instead");
        var kept = await operation.Objects.VolumeOfAsync(previous);
        var source = await operation.Objects.VolumeOfAsync(claim);
        return await ReplaceAsync(claim, source, async () =>
        {
            var copy = await BeginAsync(claim, source, spec.Node);
            var (digest, loss) = await TransferAsync(kept, copy);
            if (loss is not null) _warnings.Add($"metadata was lost: node {copy.LocalNode} cannot {loss}");
            return digest == await agents.DigestAsync(kept) ? copy
                : throw new VolumeCopyException($"claim {previous.Metadata.Name} changed during the copy; try again");
        });
    }

    // Unlike a move, this copies while the pods still run. They are deleted and not evicted, because a disruption
    // budget must not block the recovery from a lost node.
    private async Task<JsonObject> ReplaceAsync(
        PersistentVolumeClaim claim, PersistentVolume source, Func<Task<PersistentVolume>> createCopy)
    {
        await PodsToStopAsync(claim.Metadata.Name);
        var previous = PreviousClaim.NameOf(claim.Metadata.Name);
        if (await FindPreviousAsync(claim, previous) is not null
            && await operation.Objects.PodsOfAsync(operation.Namespace, previous) is [var reader, ..])
        {
            throw new VolumeCopyException(
                $"pod {reader.Metadata.Name} uses claim {previous}, which a restore replaces; delete the pod first");
        }

        var copy = await createCopy();
        await _switch.LockAsync(source, copy);
        await StopPodsAsync(claim.Metadata.Name, pod => client.DeleteIfExistsAsync(pod, _stop));
        var isLost = await client.FindAsync<Node>(null, source.LocalNode!, _stop) is null;
        if (!isLost) await _switch.KeepSourceAsync(copy);
        await _switch.CommitAsync(claim, source, copy);
        await CleanUpAsync();
        _isOfOtherClaim |= _file is not null && ClaimBackups.OriginOf(_file) != claim.Metadata.Uid;
        if (_isOfOtherClaim) await client.MergePatchAsync(claim.ToKey(), MarkAsRestored([]), _stop);
        return ResultOf(copy);
    }

    private JsonObject MarkAsRestored(JsonObject claim)
    {
        var now = Timestamps.FormatMicro(operation.Time.GetUtcNow());
        claim.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.RestoredAt] = now;
        return claim;
    }

    // The client looks for the previous claim as soon as the restore has ended. The controller repeats a failed step.
    private Task CleanUpAsync() => Poll.UntilAsync(async () =>
    {
        try
        {
            return await _switch.CleanUpAsync(_copyName);
        }
        catch (ApiException)
        {
            return false;
        }
    }, TimeSpan.FromMilliseconds(250), TimeSpan.FromMinutes(1), operation.Time, _stop);

    private JsonObject ResultOf(PersistentVolume volume)
    {
        var size = volume.Spec.Capacity!["storage"];
        if (operation.Progress.DoneBytes > Quantity.Parse(size).Value)
        {
            _warnings.Add($"the data exceeds the claim's {size}; expand the claim");
        }

        var message = string.Join("; also, ", _warnings.OfType<string>());
        return new() { ["node"] = volume.LocalNode, ["file"] = _file, ["message"] = message == "" ? null : message };
    }

    // The claim is created last, so that no pod sees a part of the data. A dry run checks its quota first.
    private async Task<JsonObject> RestoreNewAsync(
        VolumeRestoreSpec spec, VolumeCopyStatus backup, Func<PersistentVolumeClaim, Task<PersistentVolume>> createCopy)
    {
        var document = new JsonObject { ["metadata"] = new JsonObject { ["name"] = spec.Claim } };
        CopyDatabaseMetadata(operation.Item.ToDocument(), document);
        var wanted = document.ObjectOrNew("spec");
        wanted["storageClassName"] = backup.StorageClassName ?? "local";
        wanted["volumeName"] = _copyName;
        wanted.SetTexts("accessModes", [.. backup.AccessModes.DefaultIfEmpty("ReadWriteOnce")]);
        wanted.ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = spec.Size ?? backup.Size
            ?? throw new VolumeCopyException("the storage does not record the size of that claim; add --size");
        var claim = await client.CreateAsync<PersistentVolumeClaim>(
            operation.Namespace, document, _stop, new(DryRun: true));
        var copy = await createCopy(claim);
        var storageClass = (await client.ListAsync<StorageClass>(ListQuery.All, _stop))
            .Find(one => one.Metadata.Name == claim.Spec.StorageClassName);
        await _switch.OfferAsync(copy, claimUid: null, storageClass?.ReclaimPolicy ?? "Delete");
        await client.CreateAsync<PersistentVolumeClaim>(operation.Namespace, MarkAsRestored(document), _stop);
        return ResultOf(copy);
    }

    // A database's controller recognizes its claim by these, so the claim must never exist without them.
    private static void CopyDatabaseMetadata(JsonObject restore, JsonObject claim)
    {
        if (restore.Object("metadata", "labels") is not { } labels || !labels.Has(AppLabels.DatabaseVersion)) return;
        foreach (var name in (string[])[AppLabels.App, AppLabels.Database, AppLabels.DatabaseVersion])
        {
            claim.Metadata().ObjectOrNew("labels").Restore(name, labels);
        }

        foreach (var name in (string[])[DatabaseAnnotations.Scripts, DatabaseAnnotations.Superuser])
        {
            claim.Metadata().ObjectOrNew("annotations").Restore(name, restore.Object("metadata", "annotations") ?? []);
        }
    }

    private Task<PersistentVolume> BeginRestoreAsync(
        VolumeCopyStatus backup, PersistentVolumeClaim claim, PersistentVolume? source, string? node)
    {
        // The original size always suffices, since a volume on a node without quotas may have outgrown it.
        var size = (source?.Spec.Capacity ?? claim.Spec.Resources.Requests)!["storage"];
        if (Quantity.Parse(size).Value < Math.Min(backup.TotalBytes ?? 0, Quantity.Parse(backup.Size ?? "0").Value))
        {
            throw new VolumeCopyException($"the backup has {ByteSize.Format(backup.TotalBytes ?? 0)}, and claim "
                + $"{claim.Metadata.Name} only {size}; {(source is null ? "raise --size" : "expand the claim")}");
        }

        return BeginAsync(claim, source, node, sizeBytes: backup.TotalBytes ?? 0);
    }

    private async Task<PersistentVolume> DownloadAsync(VolumeBackupSettings settings, VolumeCopyStatus backup,
        PersistentVolumeClaim claim, PersistentVolume? source, string? node)
    {
        var copy = await BeginRestoreAsync(backup, claim, source, node);
        using var storage = settings.StorageOf(backup.File!);
        var (content, sizeBytes) = await storage.ReadAsync(Path.GetFileName(backup.File!), _stop);
        var totalBytes = backup.TotalBytes ?? sizeBytes;
        try
        {
            var (digest, loss) = await FillAsync(copy, async archive =>
            {
                if (_recovery is not null) await _recovery.WriteAsync(archive);
                await DecryptAsync(archive);
            });
            if (loss is not null) _warnings.Add($"metadata was lost: node {copy.LocalNode} cannot {loss}");
            await VerifyAsync(copy, digest, backup.Digest);
            return copy;
        }
        catch (InvalidDataException invalid)
        {
            throw new VolumeCopyException($"cannot restore {backup.File}: {invalid.Message}");
        }
        catch (TimeoutException)
        {
            throw new VolumeCopyException($"cannot restore {backup.File}: the storage has stalled; try again");
        }
        finally
        {
            await content.DisposeAsync();
        }

        Task DecryptAsync(Stream archive) => StreamPipe.CountAsync(content, Report,
            counted => AgeFile.DecryptAsync(
                counted, archive, settings.Keys, "`controlplane backup setup --volume-key-file`", _stop),
            _stop, settings.Location.IsS3 ? null : StorageIdleTimeout);

        // The file is compressed, so its progress is scaled to the size of the data.
        void Report(long readBytes) =>
            operation.Progress = new((long)((double)readBytes / sizeBytes * totalBytes), totalBytes);
    }

    // An agent before 0.8 ignores the list of deletions in a backup of one moment, and computes another digest.
    private async Task VerifyAsync(PersistentVolume copy, string digest, string? expected)
    {
        if (digest == expected) return;
        var node = await client.FindAsync<Node>(null, copy.LocalNode!, _stop);
        if (node is null || KeptVolume.IsSupportedBy(node))
        {
            if (expected is null) return;
            throw new InvalidDataException("its files are not those that were backed up; use another backup");
        }

        var oldAgent = $"the agent of node {copy.LocalNode} is older than 0.8";
        if (expected is not null) throw new InvalidDataException($"{oldAgent}; upgrade it, or choose another --node");
        _warnings.Add($"{oldAgent}; if the volume has a file .controlplane-deleted, it may also have files that were "
            + "deleted during the backup, so upgrade the agent and restore again");
    }

    private async Task<(string Digest, string? Loss)> TransferAsync(PersistentVolume source, PersistentVolume copy)
    {
        try
        {
            return await FillAsync(copy, archive => agents.ExportAsync(source, archive));
        }
        catch (VolumeCopyException failure) when (failure.DisconnectedNode == source.LocalNode)
        {
            // A target that stops reading stalls the source's session until that times out too. If the target does
            // not respond, this throws the error that names it.
            await agents.ProbeAsync(copy);
            throw;
        }
    }

    private async Task<(string Digest, string? Loss)> FillAsync(PersistentVolume copy, Func<Stream, Task> write)
    {
        operation.Step = $"copying to node {copy.LocalNode}";
        (string, string?) result = ("", null);
        await StreamPipe.RunAsync(write, async archive => result = await agents.ImportAsync(copy, archive));
        return result;
    }

    private async Task<PersistentVolume> BeginAsync(PersistentVolumeClaim claim, PersistentVolume? source,
        string? wanted, string? excluded = null, long sizeBytes = 0)
    {
        var placement = new CopyPlacement(operation, claim.Metadata.Name)
        {
            SizeBytes = sizeBytes,
            ReadFreeBytes = agents.ReadFreeBytesAsync,
        };
        var copy = await _switch.BeginAsync(
            operation.Item.Uid, claim, source, () => placement.ChooseAsync(wanted, excluded, source?.LocalNode));
        _warnings.Add(await placement.CheckAsync(copy.LocalNode!));
        return copy;
    }

    // Fails for a pod that has no controller to recreate it, or whose ephemeral claim would be deleted with it.
    private async Task<List<Pod>> PodsToStopAsync(string claim)
    {
        var pods = (await operation.Objects.PodsOfAsync(operation.Namespace, claim)).FindAll(pod => pod.IsBound);
        return pods.Find(pod => pod.IsAlive && (pod.Metadata.ControllerRef is null || pod.Spec.Volumes.Any(
            volume => volume.Ephemeral is not null && volume.ClaimNameIn(pod.Metadata.Name) == claim))) is { } lost
            ? throw new VolumeCopyException(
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
            if (await client.FindAsync<Node>(null, pod.Spec.NodeName!, _stop) is { IsReady: false })
            {
                operation.Step += $"; if its node is lost for good, run: kubectl delete node {pod.Spec.NodeName}";
            }

            // No timeout: a pod on an unreachable node may still be writing, and only the user can know that it is not.
            await Poll.UntilAsync(() => client.FindAsync<Pod>(operation.Namespace, pod.Metadata.Name, _stop),
                current => current?.Metadata.Uid != pod.Metadata.Uid || current.IsFinished,
                TimeSpan.FromMilliseconds(250), Timeout.InfiniteTimeSpan, operation.Time, _stop);
        }
    }

    private async Task EvictAsync(Pod pod)
    {
        try
        {
            await client.EvictAsync(pod.ToKey(), pod.Metadata.Uid, _stop);
        }
        catch (ApiException gone) when (gone.IsNotFound)
        {
            // Already deleted.
        }
    }
}
