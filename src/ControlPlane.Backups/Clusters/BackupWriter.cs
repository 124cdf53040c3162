using System.Text;
using ControlPlane.Api.Quantities;
using ControlPlane.Backups.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Backups.Clusters;

/// <summary>Writes one encrypted backup to the storage, and deletes those beyond the retention.</summary>
internal sealed class BackupWriter(BackupSettings settings, BackupSources sources, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    /// <param name="owner">Part of the name. Only backups with this owner are deleted.</param>
    /// <returns>The backup's name, and any problem that did not prevent it.</returns>
    public async Task<(string Name, string? Problem)> WriteAsync(string owner, CancellationToken stop)
    {
        var newest = BackupName.OfCluster(time.GetUtcNow(), owner);
        var name = newest.Text;
        var sizeBytes = 0L;
        var missingCount = 0;
        var largestBytes = 0L;
        using var storage = settings.Location.Open(expectedBytes: () => largestBytes);
        if (settings.Location.IsS3) largestBytes = await LargestBytesAsync(storage, stop);
        void Log(string what) =>
            logger.LogInformation("{What} backup {Name}: {Size}", what, name, ByteSize.Format(sizeBytes));
        await using (time.CreateTimer(_ => Log("still writing"), null, ProgressInterval, ProgressInterval))
        {
            await StreamPipe.RunAsync(EncryptAsync, encrypted => StreamPipe.CountAsync(
                encrypted, bytes => sizeBytes = bytes, counted => storage.WriteAsync(name, counted, stop), stop));
        }

        Log("wrote");
        if (missingCount > 0)
        {
            return (name, $"{name} lacks {missingCount} image blobs, so no older backup was deleted; "
                + "start all servers, or push or delete the affected images");
        }

        try
        {
            var own = (await storage.ListAsync(stop)).Select(file => BackupName.Parse(file.Name)).OfType<BackupName>()
                .Where(other => other.Owner == owner);
            foreach (var old in settings.Retention.Expired(own, newest)) await storage.DeleteAsync(old.Text, stop);
            return (name, null);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return (name, $"cannot delete old backups: {failure.Message}");
        }

        Task EncryptAsync(Stream output) => StreamPipe.RunAsync(
            async plain => missingCount = await BackupArchive.WriteAsync(
                sources with { ReadKeys = ReadKeys }, plain, stop),
            plain => AgeFile.EncryptAsync(plain, output, settings.Recipients, stop));
    }

    // A role that may only write must still get its backups. The pruning reports the error.
    private static async Task<long> LargestBytesAsync(IBackupStorage storage, CancellationToken stop)
    {
        try
        {
            return (await storage.ListAsync(stop)).Select(file => file.SizeBytes).DefaultIfEmpty().Max();
        }
        catch (IOException)
        {
            return 0;
        }
    }

    private Dictionary<string, byte[]> ReadKeys()
    {
        var files = sources.ReadKeys().ToDictionary();
        if (settings.VolumeKeys.Count == 0) return files;
        files["volume-backup.keys"] = Encoding.ASCII.GetBytes(AgeKeys.FormatPrivateLines(settings.VolumeKeys));
        return files;
    }
}
