using ControlPlane.ApiServer.Images;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Cli.Runtime;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Backups;

/// <summary>Fills a new server's data directory from a backup.</summary>
/// <param name="apiPort">For the new kubeconfig.</param>
internal sealed class BackupRestore(RestoreTarget target, int apiPort, Terminal terminal)
{
    private const string StagingPrefix = "restore-";

    private static readonly string[] Parts = [BackupArchive.Registry, BackupArchive.Pki];

    /// <summary>Whether it names a directory or an S3 prefix, whose last backup changes over time.</summary>
    public static bool IsLocation(string source) => Directory.Exists(source)
        || (source.StartsWith("s3://", StringComparison.Ordinal) && !source.EndsWith(".age", StringComparison.Ordinal));

    /// <summary>Returns the directories that a restore writes and that exist, also after an interruption.</summary>
    public List<string> ExistingDirectories()
    {
        if (!Directory.Exists(target.Data)) return [];
        var published = Parts.Select(part => Path.Combine(target.Data, part)).Append(target.Store);
        return [.. published.Where(Path.Exists), .. Directory.GetDirectories(target.Data, $"{StagingPrefix}*")];
    }

    /// <param name="source">A file or an S3 URL, or a location for its last backup.</param>
    /// <param name="identity">The file with the private key.</param>
    public async Task RunAsync(string source, string identity, CancellationToken stop)
    {
        var keys = AgeKeys.ReadFile("--identity", identity);
        if (Parts.Select(part => Path.Combine(target.Data, part)).FirstOrDefault(Path.Exists) is { } existing)
        {
            throw new UserException($"{existing} exists: a restore never overwrites data; use another --data");
        }

        source = await ResolveAsync(source, keys, stop);
        var parent = target.IsDryRun ? Path.GetTempPath() : target.Data;
        var staging = Path.Combine(parent, $"{StagingPrefix}{Guid.NewGuid()}");
        AtomicFile.CreateDirectory(staging);
        try
        {
            await ExtractAsync(source, keys, staging, stop);
            Publish(staging, await LoadJournalAsync(source, keys, stop));
            ReportImages(staging);
        }
        finally
        {
            Directory.Delete(staging, recursive: true);
        }
    }

    private static BackupLocation LocationOf(string file) =>
        new(Path.GetFileName(file) == file ? "." : file[..^Path.GetFileName(file).Length]);

    private async Task<string> ResolveAsync(string source, List<byte[]> keys, CancellationToken stop)
    {
        if (!IsLocation(source)) return source;
        using var storage = new BackupLocation(source).Open();
        var backups = (await BackupCommand.FindAsync(storage, keys, stop)).Select(file => BackupName.Parse(file.Name));
        var lasts = backups.OfType<BackupName>().OrderByDescending(backup => backup.Time)
            .DistinctBy(backup => backup.Owner).Select(backup => Path.Join(source, backup.Text)).ToList();
        if (lasts.Count == 0) throw new UserException($"{source} has no backup that --identity opens");
        if (lasts.Count > 1)
        {
            throw new UserException(
                $"several clusters or restored copies have written to {source}; name the last backup of one", lasts);
        }

        terminal.Out.WriteLine($"using {lasts[0]}");
        return lasts[0];
    }

    /// <returns>Null if the location has no journal of that cluster.</returns>
    private static async Task<CredentialJournal?> LoadJournalAsync(
        string source, List<byte[]> keys, CancellationToken stop)
    {
        if (BackupName.Parse(source)?.Owner is not [_, ..] owner) return null;
        try
        {
            return await CredentialJournal.LoadAsync(LocationOf(source), owner, keys, stop);
        }
        catch (Exception failure) when (failure is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            throw new UserException(
                $"nothing was restored, because the record of later revocations cannot be read: {failure.Message}",
                "If the backup key has changed since the backup, put both keys into the --identity file",
                "If the record is lost, copy the backup to another directory and restore that file, on every server. "
                    + "That lists the credentials that may have been revoked");
        }
    }

    private void Publish(string staging, CredentialJournal? journal)
    {
        var hosts = target.Members.Select(one => one.Address[..one.Address.LastIndexOf(':')]).Distinct().ToList();
        var pki = PkiDirectory.OpenOrCreate(staging, [.. hosts.Select(one => one.Trim('[', ']'))], TimeProvider.System);
        if (journal is not null && JournaledKeys.Apply(journal.Keys, pki))
        {
            terminal.Out.WriteLine("uses the keys of a rotation after the backup");
        }

        SnapshotCommand.Restore(Path.Combine(staging, BackupArchive.Snapshot), target, terminal, () =>
        {
            foreach (var part in Parts.Where(part => Directory.Exists(Path.Combine(staging, part))))
            {
                AtomicFile.PublishDirectory(Path.Combine(staging, part), Path.Combine(target.Data, part));
            }

            var kubeconfig = Path.GetFullPath(Path.Combine(target.Data, "kubeconfig"));
            AdminKubeConfig.Write(kubeconfig, [.. hosts.Select(host => new Uri($"https://{host}:{apiPort}"))], pki);
            terminal.Out.WriteLine($"export KUBECONFIG={kubeconfig}");
        }, journal);
    }

    // Incomplete images fail a verification, but must not prevent the recovery of everything else.
    private void ReportImages(string staging)
    {
        var registry = Path.Combine(target.IsDryRun ? staging : target.Data, BackupArchive.Registry);
        if (ImageRegistry.IncompleteImagesOf(Path.Combine(staging, BackupArchive.Snapshot), registry) is { } images)
        {
            var problem = $"the backup has missing or corrupt blobs of {images}; push these images again after the "
                + "restore, or use an older backup";
            terminal.Error.WriteLine(target.IsDryRun ? throw new UserException(problem) : $"warning: {problem}");
        }
    }

    private async Task ExtractAsync(string source, List<byte[]> keys, string directory, CancellationToken stop)
    {
        var name = Path.GetFileName(source);
        if (name.Length == 0) throw new InputException($"{source} does not exist; name a backup, or its location");
        using var storage = LocationOf(source).Open();
        var (content, sizeBytes) = await storage.ReadAsync(name, stop);
        var doneBytes = 0L;
        try
        {
            await ProgressIndicator.ShowAsync(terminal, "reading", ReadAsync(), bytes: () => (doneBytes, sizeBytes));
        }
        catch (InvalidDataException unusable)
        {
            throw new UserException($"cannot restore {source}: {unusable.Message}");
        }

        async Task<long> ReadAsync()
        {
            await using var owned = content;
            await StreamPipe.CountAsync(content, bytes => doneBytes = bytes, encrypted => StreamPipe.RunAsync(
                plain => AgeFile.DecryptAsync(encrypted, plain, keys, "--identity", stop),
                plain => BackupArchive.ExtractAsync(plain, directory, stop)), stop);
            return doneBytes;
        }
    }
}
