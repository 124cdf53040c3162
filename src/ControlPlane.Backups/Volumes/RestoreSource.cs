using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Clusters;

namespace ControlPlane.Backups.Volumes;

/// <summary>Finds the files of one VolumeRestore. Only an administrator's restore names a path.</summary>
internal sealed class RestoreSource(VolumeOperation operation, VolumeBackupSettings settings, BackupOwner owner)
{
    private readonly IResourceClient _client = operation.Client;
    private readonly CancellationToken _stop = operation.Stop;
    private readonly BackupCatalog _catalog = new(settings, owner, operation.Stop);

    /// <summary>May include nulls.</summary>
    public List<string?> Warnings { get; } = [];

    /// <summary>Null unless WAL follows the backup.</summary>
    public WalRecovery? Recovery { get; private set; }

    /// <summary>Returns the backup's file, and what else is known about it.</summary>
    public async Task<VolumeCopyStatus> FindAsync(VolumeRestore restore)
    {
        var spec = restore.Spec;
        if (spec.File is [_, ..] path) return await FindFileAsync(path);
        var team = await NamespaceOfAsync(operation, restore);
        var name = team.Metadata.Name;
        if (RecoveryTarget.OfBackupName(spec.Backup) is { } target
            && await _client.FindAsync<VolumeBackup>(name, spec.Backup!, _stop) is null)
        {
            return await FindTargetAsync(team, target);
        }

        var backup = await _client.GetAsync<VolumeBackup>(name, spec.Backup!, _stop);

        // A role with wildcards can write the status, and must not reach another namespace's files that way.
        var stored = new ClaimBackups(settings, owner, ClaimBackups.PrefixOf(team, backup.Spec.Claim), _stop);
        if (backup.Status.File is not { } file || file != stored.Prefix + Path.GetFileName(file))
        {
            throw new VolumeCopyException($"backup {spec.Backup} has no file; choose one that has succeeded");
        }

        Warnings.Add(await stored.CheckAsync(_client, team, file));
        Warnings.Add(await stored.WarningIfIncompleteAsync(file));
        return backup.Status;
    }

    /// <summary>Returns the namespace whose backups a restore was authorized to read.</summary>
    public static async Task<Namespace> NamespaceOfAsync(VolumeOperation operation, VolumeRestore restore)
    {
        var name = restore.Spec.BackupNamespace is [_, ..] other ? other : operation.Namespace;
        var team = await operation.Client.GetAsync<Namespace>(null, name, operation.Stop);
        var pinned = restore.Metadata.Annotations?.GetValueOrDefault(RecoveryTarget.NamespaceUidAnnotation);
        return pinned is null || pinned == team.Metadata.Uid ? team : throw new VolumeCopyException(
            $"namespace {name} was recreated since the source was set; remove the source, and set it again");
    }

    private async Task<VolumeCopyStatus> FindFileAsync(string path)
    {
        var stored = BackupsBeside(path);
        if (path.Split('/') is [_, var directory, var claim, ClaimBackups.Latest])
        {
            var team = await _client.GetAsync<Namespace>(null, operation.Namespace, _stop);
            var isOwn = directory == ClaimBackups.DirectoryOf(team);
            var choice = await ChoiceAsync(team, [directory], claim, isOwn);
            Warnings.Add(choice.RequireNoPredecessor(claim));
            var latest = await stored.LatestAsync();
            path = latest.File;
            Warnings.Add(latest.Warning);
        }

        Warnings.Add(await stored.WarningIfIncompleteAsync(path));
        return new() { File = path };
    }

    private async Task<VolumeCopyStatus> FindTargetAsync(Namespace team, RecoveryTarget target)
    {
        var readable = await BackupCatalog.DirectoriesOfAsync(_client, team, _stop);
        var point = (await ChoiceAsync(team, readable, target.Claim, isOwn: true)).Choose(target);
        var file = point.History.PathOf(point.Backup);
        Warnings.AddRange(point.Warnings);
        var backups = await _client.ListAsync<VolumeBackup>(new(team.Metadata.Name), _stop);
        var known = backups.Find(backup => backup.Status.File == file)?.Status ?? new() { File = file };
        if (point.Chain is null)
        {
            Warnings.Add(await BackupsBeside(file).WarningIfIncompleteAsync(file));
            return known;
        }

        var prefix = ClaimBackups.PrefixOf(point.History.Directory, WalFile.DirectoryName);
        Recovery = new(settings, prefix, point.Chain, target.Time, _stop);
        return new() { File = file, Size = known.Size };
    }

    private async Task<HistoryChoice> ChoiceAsync(Namespace team, List<string> directories, string claim, bool isOwn)
    {
        var related = await _catalog.ReadAsync(directories, claim);
        return new(related, await FindLiveAsync(team, claim), operation.Time.GetUtcNow())
        {
            HasHiddenPredecessor = isOwn && await _catalog.HasHiddenPredecessorAsync(team, directories, claim),
        };
    }

    private async Task<LiveClaim?> FindLiveAsync(Namespace team, string name)
    {
        var claim = await _client.FindAsync<PersistentVolumeClaim>(team.Metadata.Name, name, _stop);
        if (claim is null) return null;
        var volume = claim.Spec.VolumeName is [_, ..] bound
            ? await _client.FindAsync<PersistentVolume>(null, bound, _stop) : null;
        var pod = (await operation.Objects.DatabasePodsOfAsync(claim)).FirstOrDefault().Pod;
        var restored = claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.RestoredAt);
        return new(claim.Metadata.Uid, claim.Metadata.CreationTimestamp,
            volume is null ? null : (DatabaseVolumes.ChainOf(volume, pod), volume.Metadata.CreationTimestamp))
        {
            RestoredAt = Timestamps.TryParse(restored, out var time) ? time : null,
        };
    }

    private ClaimBackups BackupsBeside(string file) => new(settings, owner, $"{Path.GetDirectoryName(file)}/", _stop);
}
