using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Clusters;

namespace ControlPlane.Backups.Volumes;

/// <summary>The files of one claim name in the storage. Their names sort by time.</summary>
/// <param name="prefix">From <see cref="PrefixOf(string, string)"/>.</param>
internal sealed class ClaimBackups(
    VolumeBackupSettings settings, BackupOwner owner, string prefix, CancellationToken stop)
{
    public const string Root = "volumes";

    /// <summary>In place of a file's name, selects the newest one.</summary>
    public const string Latest = "latest";

    // A file next to an incomplete backup. Unlike a status, it outlives the VolumeBackup and the cluster.
    private const string MarkerSuffix = ".incomplete";

    public string Prefix => prefix;

    /// <summary>The UID keeps a namespace away from the backups of another cluster, or of an earlier team.</summary>
    public static string DirectoryOf(Namespace team) => $"{team.Metadata.Name}.{team.Metadata.Uid}";

    public static string PrefixOf(Namespace team, string claim) => PrefixOf(DirectoryOf(team), claim);

    /// <param name="directory">From <see cref="DirectoryOf"/>.</param>
    public static string PrefixOf(string directory, string claim) => $"{Root}/{directory}/{claim}/";

    /// <summary>Returns a value that differs between the files of a deleted claim and of its successor.</summary>
    public static string OriginOf(string file) => BackupName.Parse(file)?.Origin ?? "";

    public string FileOf(DateTimeOffset time, string claimUid) =>
        prefix + BackupName.OfVolume(time, owner.Id, claimUid).Text;

    /// <summary>Call it before the file is stored, so that the file never counts as complete.</summary>
    public async Task MarkIncompleteAsync(string file)
    {
        using var storage = settings.StorageOf(prefix);
        using var content = new MemoryStream("Files changed while this backup read them.\n"u8.ToArray());
        await storage.WriteAsync(Path.GetFileName(file) + MarkerSuffix, content, stop);
    }

    /// <summary>
    /// Deletes each file that has this cluster's owner ID, is beyond the retention, and is neither the last nor the
    /// last complete backup of its claim's UID. Returns a problem, or null.
    /// </summary>
    /// <param name="lacksMount">Whether a file that is missing may be on the mount, so that its object stays.</param>
    public async Task<string?> PruneAsync(
        IResourceClient client, Namespace team, string newestFile, bool lacksMount = false)
    {
        var retention = settings.Retention;
        if (team.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupRetention) is { } text)
        {
            if (!int.TryParse(text, out var count) || count <= 0)
            {
                return $"no old backup was deleted; set the namespace's {LocalVolumeAnnotations.BackupRetention} "
                    + $"to a positive number, not \"{Excerpt.Of(text, 20)}\"";
            }

            retention = new(count);
        }

        // Redis is backed up hourly, and a count must cover as many days of it as of the nightly claims.
        var database = DatabaseClaimName.Parse(Path.GetFileName(prefix.TrimEnd('/')));
        if (database?.Engine == "redis") retention = retention with { CountsDays = true };

        try
        {
            var (files, incomplete) = await ListAsync();

            // This server may see another storage than the one that wrote the file.
            if (files.Find(file => prefix + file.Text == newestFile) is not { } newest)
            {
                return $"{newestFile} is missing; give every server the same backup storage";
            }

            var own = files.FindAll(file => file.Owner == owner.Id);
            var expired = Expired(own, newest, incomplete, retention);

            // A restored cluster has objects whose files were pruned since.
            var backups = await BackupsAsync(client, team);
            var missing = backups.Select(backup => BackupName.Parse(backup.Key)).OfType<BackupName>().Except(files);
            var lost = lacksMount ? [] : Expired([.. own, .. missing], newest, incomplete, retention).Except(files);

            // Objects go before files, so that an interruption leaves no VolumeBackup that cannot be restored.
            foreach (var old in expired.Concat(lost).SelectMany(file => backups[prefix + file.Text]))
            {
                await client.DeleteIfExistsAsync(old, stop);
            }

            using var storage = settings.StorageOf(prefix);
            foreach (var file in expired) await storage.DeleteAsync(file.Text, stop);
            foreach (var file in incomplete.Where(file => file.Owner == owner.Id).Except(own.Except(expired)))
            {
                await storage.DeleteAsync(file.Text + MarkerSuffix, stop);
            }

            return null;
        }
        catch (ApiException failure)
        {
            return $"cannot delete old backups: {failure.Message}";
        }
    }

    /// <summary>
    /// Returns the newest file of this cluster, or of one that it was restored from, and a warning if another owner has
    /// a newer one. That owner may be a copy, but also an earlier restore that served the users for some time.
    /// </summary>
    /// <exception cref="VolumeCopyException">There is none.</exception>
    public async Task<(string File, string? Warning)> LatestAsync()
    {
        var (files, _) = await ListAsync();
        var latest = NewestOf(files)
            ?? throw new VolumeCopyException($"{prefix} has no backup of this cluster; name a file with --file");
        var newest = files.MaxBy(file => file.Time)!;
        return (latest, owner.Inherits(newest) ? null
            : $"another copy of this cluster wrote a newer backup; to use it, restore --file {prefix}{newest.Text}");
    }

    /// <summary>Returns a warning if the newest file has no VolumeBackup, as after a cluster restore.</summary>
    /// <exception cref="VolumeCopyException">The file is missing.</exception>
    public async Task<string?> CheckAsync(IResourceClient client, Namespace team, string file)
    {
        var (files, _) = await ListAsync();
        var advice = NewestOf(files) is { } newest && !(await BackupsAsync(client, team)).Contains(newest)
            ? $"the storage's newest backup has no VolumeBackup; an administrator can restore it with --file {newest}"
            : null;
        return files.Exists(one => prefix + one.Text == file) ? advice : throw new VolumeCopyException(
            $"{file} is missing in the backup storage; {advice ?? "choose another backup, or copy the file there"}");
    }

    /// <summary>Returns a warning that names the last complete backup, or null if the file is complete.</summary>
    public async Task<string?> WarningIfIncompleteAsync(string file)
    {
        var (files, incomplete) = await ListAsync();
        if (BackupName.Parse(file) is not { } name || !incomplete.Contains(name)) return null;
        var complete = NewestOf(files.Except(incomplete).Where(other => other.Origin == name.Origin));
        return "this backup is incomplete, because files changed while it read them"
            + (complete is null ? "" : $"; the last complete one is {complete}");
    }

    // A recreated claim starts empty, so its backups must not displace those of its predecessor.
    private static List<BackupName> Expired(
        List<BackupName> files, BackupName newest, HashSet<BackupName> incomplete, Retention retention)
    {
        var newestFirst = files.OrderByDescending(file => (file == newest, file.Time)).ToList();
        var last = newestFirst.DistinctBy(file => file.Origin);
        var lastComplete = newestFirst.Except(incomplete).DistinctBy(file => file.Origin);
        return [.. retention.Expired(files, newest).Except(last).Except(lastComplete)];
    }

    private string? NewestOf(IEnumerable<BackupName> files) =>
        files.Where(owner.Inherits).MaxBy(file => file.Time) is { } newest ? prefix + newest.Text : null;

    public async Task<(List<BackupName> Files, HashSet<BackupName> Incomplete)> ListAsync()
    {
        using var storage = settings.StorageOf(prefix);
        try
        {
            var names = (await storage.ListAsync(stop)).ConvertAll(file => file.Name);
            var marked = names.Where(name => name.EndsWith(MarkerSuffix, StringComparison.Ordinal))
                .Select(name => BackupName.Parse(name[..^MarkerSuffix.Length]));
            return ([.. names.Select(BackupName.Parse).OfType<BackupName>()], [.. marked.OfType<BackupName>()]);
        }
        catch (DirectoryNotFoundException)
        {
            return ([], []);
        }
    }

    private async Task<ILookup<string, VolumeBackup>> BackupsAsync(IResourceClient client, Namespace team) =>
        (await client.ListAsync<VolumeBackup>(new(team.Metadata.Name), stop))
            .Where(backup => PrefixOf(team, backup.Spec.Claim) == prefix && backup.Status.File is not null)
            .ToLookup(backup => backup.Status.File!);
}
