using System.Globalization;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client;
using ControlPlane.Server.Backups;

namespace ControlPlane.Server.Volumes;

/// <summary>The files of one claim name in the storage. Their names sort by time.</summary>
internal sealed class ClaimBackups(
    IResourceClient client, VolumeBackupSettings settings, Namespace owner, string claim, CancellationToken stop)
{
    /// <summary>The UID keeps a namespace away from the backups of another cluster, or of an earlier team.</summary>
    public string Prefix { get; } = $"volumes/{owner.Metadata.Name}.{owner.Metadata.Uid}/{claim}/";

    /// <summary>Returns a value that differs between the files of a deleted claim and of its successor.</summary>
    public static string OriginOf(string file) => Path.GetFileName(file).Split('_') is [_, var origin] ? origin : "";

    public string FileOf(DateTimeOffset time, string claimUid) => string.Create(
        CultureInfo.InvariantCulture, $"{Prefix}{time:yyyyMMddTHHmmss.fffZ}_{claimUid}{BackupWriter.Extension}");

    /// <summary>Applies the retention. Returns a problem, or null.</summary>
    /// <param name="newest">Exempt, because a wrong clock may have given other files later names.</param>
    public async Task<string?> PruneAsync(string newest)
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
            var files = await FilesAsync();
            var backups = await BackupsAsync();

            // This server may see another storage than the one that wrote the file.
            if (!files.Contains(newest)) return $"{newest} is missing; give every server the same --volume-backup-to";
            var expired = Expired(files);

            // A restored cluster has objects whose files were pruned since.
            var lost = Expired([.. files.Union(backups.Select(backup => backup.Key))]).Except(files);

            // Objects go before files, so that an interruption leaves no VolumeBackup that cannot be restored.
            foreach (var old in expired.Concat(lost).SelectMany(file => backups[file]))
            {
                await client.DeleteIfExistsAsync(old, stop);
            }

            using var storage = settings.StorageOf(Prefix);
            foreach (var file in expired) await storage.DeleteAsync(Path.GetFileName(file), stop);
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ApiException)
        {
            return $"cannot delete old backups: {failure.Message}";
        }

        // A recreated claim starts empty, so its backups must not displace the last one of its predecessor.
        List<string> Expired(List<string> files)
        {
            var others = files.Where(file => file != newest).OrderDescending(StringComparer.Ordinal).ToList();
            return [.. others.Skip(count - 1).Except(others.Prepend(newest).DistinctBy(OriginOf))];
        }
    }

    /// <summary>Returns a warning if the newest file has no VolumeBackup, as after a cluster restore.</summary>
    /// <exception cref="VolumeCopyException">The file is missing.</exception>
    public async Task<string?> CheckAsync(string file)
    {
        var files = await FilesAsync();
        var advice = files.Max(StringComparer.Ordinal) is { } newest && !(await BackupsAsync()).Contains(newest)
            ? $"the storage's newest backup has no VolumeBackup; an administrator can restore it with --file {newest}"
            : null;
        return files.Contains(file) ? advice : throw new VolumeCopyException(
            $"{file} is missing; {advice ?? "choose another backup, or check --volume-backup-to"}");
    }

    private async Task<List<string>> FilesAsync()
    {
        using var storage = settings.StorageOf(Prefix);
        try
        {
            return [.. (await storage.ListAsync(stop)).Select(file => Prefix + file.Name)
                .Where(file => file.EndsWith(BackupWriter.Extension, StringComparison.Ordinal))];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    private async Task<ILookup<string, VolumeBackup>> BackupsAsync() =>
        (await client.ListAsync<VolumeBackup>(new(owner.Metadata.Name), stop))
            .Where(backup => backup.Spec.Claim == claim && backup.Status.File is not null)
            .ToLookup(backup => backup.Status.File!);
}
