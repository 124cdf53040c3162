using System.Text;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Storage;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Backups.Clusters;

/// <summary>
/// Writes the time to the cluster's own file in the backup storage during one term, so that a restored copy can tell
/// an idle original from a lost one (ADR 245).
/// </summary>
internal sealed class OwnerHeartbeat(BackupConfiguration configuration, BackupOwnerRecord owners,
    BackupDirectories directories, ControllerContext context) : IController
{
    private const string DirectoryName = ".controlplane-owners";
    private const int FileBytesMax = 64;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(2);

    // The uptime of the last attempt, by location.
    private readonly Dictionary<string, TimeSpan> _attempts = [];

    public string Name => "backup-heartbeat";

    /// <summary>Returns the last heartbeat of a cluster from which this one was restored, or null.</summary>
    public static async Task<DateTimeOffset?> ReadOfAncestorsAsync(
        BackupLocation location, BackupOwner owner, CancellationToken stop)
    {
        using var root = location.Open();
        if (owner.Ancestors.Count == 0 || !(await root.ListDirectoriesAsync(stop)).Contains(DirectoryName)) return null;
        using var storage = location.Open(DirectoryName);
        var times = new List<DateTimeOffset?>();
        foreach (var name in (await storage.ListAsync(stop)).Select(file => file.Name).Intersect(owner.Ancestors))
        {
            await using var content = (await storage.ReadAsync(name, stop)).Content;
            var start = new byte[FileBytesMax];
            var count = await content.ReadAtLeastAsync(start, start.Length, throwOnEndOfStream: false, stop);
            if (Timestamps.TryParse(Encoding.ASCII.GetString(start, 0, count).Trim(), out var time)) times.Add(time);
        }

        return times.Max();
    }

    public static async Task WriteAsync(
        BackupLocation location, BackupOwner owner, DateTimeOffset now, CancellationToken stop)
    {
        using var storage = location.Open(DirectoryName);
        using var content = new MemoryStream(Encoding.ASCII.GetBytes($"{Timestamps.Format(now)}\n"));
        await storage.WriteAsync(owner.Id, content, stop);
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

    private async Task WriteIfDueAsync(BackupLocation location, CancellationToken stop)
    {
        var uptime = context.Time.GetUptime();
        if (_attempts.TryGetValue($"{location}", out var last) && uptime - last < ClusterHold.HeartbeatInterval) return;
        _attempts[$"{location}"] = uptime;
        if ((await directories.ReadAsync(location, stop)).Fault is DirectoryFault.Mount or DirectoryFault.Hung) return;
        try
        {
            var owner = await owners.GetAsync(context.Client, stop);

            // A mount that hangs blocks its thread, which must not delay the end of the term.
            await Task.Run(() => WriteAsync(location, owner, context.Time.GetUtcNow(), stop), stop).WaitAsync(stop);
        }
        catch (Exception failure)
        {
            // Whatever the storage throws, the next backup reports it.
            stop.ThrowIfCancellationRequested();
            context.Logger.LogDebug("cannot write the heartbeat to {Location}: {Reason}", location, failure.Message);
        }
    }
}
