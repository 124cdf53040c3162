using System.Globalization;
using System.Text;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Storage;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Backups.Clusters;

/// <summary>
/// Writes a file with the time in its name to the backup storage during one term, so that a restored copy can tell
/// that an idle original still runs (ADR 245). No name is written twice, which some buckets forbid.
/// </summary>
internal sealed class OwnerHeartbeat(BackupConfiguration configuration, BackupOwnerRecord owners,
    BackupDirectories directories, ControllerContext context) : IController
{
    public const string DirectoryName = ".controlplane-owners";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss.fff'Z'";
    private const int FileBytesMax = 64;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PruneInterval = TimeSpan.FromDays(1);

    private readonly StorageWrites _writes = new("the heartbeat", directories, context);

    // The uptime of the last heartbeat, and of the last pruning, by location.
    private readonly Dictionary<string, TimeSpan> _writtenAt = [], _prunedAt = [];

    public string Name => "backup-heartbeat";

    /// <summary>Returns the last heartbeat of a cluster from which this one was restored, or null.</summary>
    public static async Task<DateTimeOffset?> ReadOfAncestorsAsync(
        BackupLocation location, BackupOwner owner, CancellationToken stop)
    {
        if (owner.Ancestors.Count == 0) return null;
        using var storage = location.Open(DirectoryName);
        var times = new List<DateTimeOffset?>();
        foreach (var name in await storage.ListNamesAsync(stop))
        {
            var parts = name.Split('-', 2);
            if (!owner.Ancestors.Contains(parts[0])) continue;
            times.Add(parts is [_, var time] ? Parse(time) : await ReadContentAsync(storage, name, stop));
        }

        return times.Max();
    }

    /// <param name="prunes">Whether to delete the owner's earlier heartbeats, where the storage allows that.</param>
    public static async Task WriteAsync(
        BackupLocation location, BackupOwner owner, DateTimeOffset now, bool prunes, CancellationToken stop)
    {
        using var storage = location.Open(DirectoryName);
        using var content = new MemoryStream(Encoding.ASCII.GetBytes($"{Timestamps.Format(now)}\n"));
        var name = $"{owner.Id}-{now.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture)}";
        await storage.WriteAsync(name, content, stop);
        if (!prunes) return;
        var earlier = (await storage.ListNamesAsync(stop)).Where(other => other.Split('-')[0] == owner.Id);
        await storage.DeleteWhereAllowedAsync(earlier.Except([name]), stop);
    }

    public async Task RunAsync(CancellationToken stop)
    {
        await using var tasks = new TaskSupervisor(context.Logger, context.Time);
        tasks.Every(Name, CheckInterval, async stopping =>
        {
            foreach (var location in configuration.Locations) await WriteIfDueAsync(location, stopping);
        });
        await Task.Delay(Timeout.InfiniteTimeSpan, stop);
    }

    private static DateTimeOffset? Parse(string text) => DateTimeOffset.TryParseExact(
        text, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time) ? time : null;

    // Release 0.7 wrote the time into a file with the owner's name.
    private static async Task<DateTimeOffset?> ReadContentAsync(
        IBackupStorage storage, string name, CancellationToken stop)
    {
        await using var content = (await storage.ReadAsync(name, stop)).Content;
        var start = new byte[FileBytesMax];
        var count = await content.ReadAtLeastAsync(start, start.Length, throwOnEndOfStream: false, stop);
        return Timestamps.TryParse(Encoding.ASCII.GetString(start, 0, count).Trim(), out var time) ? time : null;
    }

    private async Task WriteIfDueAsync(BackupLocation location, CancellationToken stop)
    {
        var uptime = context.Time.GetUptime();
        var isFresh = _writtenAt.TryGetValue($"{location}", out var last)
            && uptime - last < ClusterHold.HeartbeatInterval;
        if (isFresh) return;
        var prunes = !_prunedAt.TryGetValue($"{location}", out var pruned) || uptime - pruned >= PruneInterval;
        var isWritten = await _writes.TryAsync(location, async () =>
        {
            var owner = await owners.GetAsync(context.Client, stop);
            await WriteAsync(location, owner, context.Time.GetUtcNow(), prunes, stop);
        }, stop);
        if (isWritten) _writtenAt[$"{location}"] = uptime;
        if (isWritten && prunes) _prunedAt[$"{location}"] = uptime;
    }
}
