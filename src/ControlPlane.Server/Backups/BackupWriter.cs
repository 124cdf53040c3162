using System.Globalization;
using ControlPlane.Api.Quantities;
using ControlPlane.Platform;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Backups;

/// <summary>Writes one encrypted backup to the storage, and deletes those beyond the retention.</summary>
internal sealed class BackupWriter(BackupSettings settings, BackupSources sources, TimeProvider time, ILogger logger)
{
    public const string Prefix = "controlplane-", Extension = ".tar.gz.age";

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    /// <param name="cluster">Part of the name. Retention spares other clusters, and this one before a restore.</param>
    /// <returns>The backup's name, and any problem that did not prevent it.</returns>
    public async Task<(string Name, string? Problem)> WriteAsync(Guid cluster, CancellationToken stop)
    {
        var suffix = $"-{cluster.ToString()[..8]}{Extension}";
        var name = string.Create(CultureInfo.InvariantCulture, $"{Prefix}{time.GetUtcNow():yyyyMMddTHHmmssZ}{suffix}");
        var sizeBytes = 0L;
        var missingCount = 0;
        using var storage = IBackupStorage.Open(settings.Location);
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
            // The new backup is exempt, because a wrong clock may have given others later names.
            var expired = (await storage.ListAsync(stop)).Select(file => file.Name)
                .Where(other => other != name && other.StartsWith(Prefix) && other.EndsWith(suffix))
                .OrderDescending(StringComparer.Ordinal).Skip(settings.RetainedCount - 1);
            foreach (var old in expired) await storage.DeleteAsync(old, stop);
            return (name, null);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return (name, $"cannot delete old backups: {failure.Message}");
        }

        Task EncryptAsync(Stream output) => StreamPipe.RunAsync(
            async plain => missingCount = await BackupArchive.WriteAsync(sources, plain, stop),
            plain => AgeFile.EncryptAsync(plain, output, settings.Recipients, stop));
    }
}
