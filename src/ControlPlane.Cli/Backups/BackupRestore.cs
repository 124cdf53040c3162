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

    /// <summary>Returns the directories that a restore writes and that exist, also after an interruption.</summary>
    public List<string> ExistingDirectories()
    {
        if (!Directory.Exists(target.Data)) return [];
        var published = Parts.Select(part => Path.Combine(target.Data, part)).Append(target.Store);
        return [.. published.Where(Path.Exists), .. Directory.GetDirectories(target.Data, $"{StagingPrefix}*")];
    }

    /// <param name="source">A file or an S3 URL.</param>
    /// <param name="identity">The file with the private key.</param>
    public async Task RunAsync(string source, string identity, CancellationToken stop)
    {
        var keys = AgeKeys.ReadFile("--identity", identity);
        if (Parts.Select(part => Path.Combine(target.Data, part)).FirstOrDefault(Path.Exists) is { } existing)
        {
            throw new UserException($"{existing} exists: a restore never overwrites data; use another --data");
        }

        var parent = target.IsDryRun ? Path.GetTempPath() : target.Data;
        var staging = Path.Combine(parent, $"{StagingPrefix}{Guid.NewGuid()}");
        AtomicFile.CreateDirectory(staging);
        try
        {
            await ExtractAsync(source, keys, staging, stop);
            Publish(staging);
            ReportImages(staging);
        }
        finally
        {
            Directory.Delete(staging, recursive: true);
        }
    }

    private void Publish(string staging)
    {
        var hosts = target.Members.Select(one => one.Address[..one.Address.LastIndexOf(':')]).Distinct().ToList();
        var pki = PkiDirectory.OpenOrCreate(staging, [.. hosts.Select(one => one.Trim('[', ']'))], TimeProvider.System);
        SnapshotCommand.Restore(Path.Combine(staging, BackupArchive.Snapshot), target, terminal, () =>
        {
            foreach (var part in Parts.Where(part => Directory.Exists(Path.Combine(staging, part))))
            {
                AtomicFile.PublishDirectory(Path.Combine(staging, part), Path.Combine(target.Data, part));
            }

            var kubeconfig = Path.GetFullPath(Path.Combine(target.Data, "kubeconfig"));
            AdminKubeConfig.Write(kubeconfig, [.. hosts.Select(host => new Uri($"https://{host}:{apiPort}"))], pki);
            terminal.Out.WriteLine($"export KUBECONFIG={kubeconfig}");
        });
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
        if (name.Length == 0 || Directory.Exists(source))
        {
            throw new InputException($"specify one of the backups that `controlplane backup list {source}` shows");
        }

        using var storage = new BackupLocation(name == source ? "." : source[..^name.Length]).Open();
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
