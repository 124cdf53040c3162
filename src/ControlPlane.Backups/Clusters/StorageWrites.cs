using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Backups.Storage;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Backups.Clusters;

/// <summary>Runs a leader's small writes to the backup storage, and reports those that fail. Not thread-safe.</summary>
/// <param name="subject">What is written, for messages.</param>
internal sealed class StorageWrites(string subject, BackupDirectories directories, ControllerContext context)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(30);

    // In uptime, by location.
    private readonly Dictionary<string, TimeSpan> _retryAt = [];

    /// <returns>False if it has failed, or was not tried because of a recent failure or a missing mount.</returns>
    public async Task<bool> TryAsync(BackupLocation location, Func<Task> write, CancellationToken stop)
    {
        if (context.Time.GetUptime() < _retryAt.GetValueOrDefault($"{location}")) return false;
        var directory = await directories.ReadAsync(location, stop);
        if (directory.Fault is DirectoryFault.Mount or DirectoryFault.Hung) return false;
        try
        {
            // A mount that hangs blocks its thread, which must not delay the end of the term.
            await Task.Run(write, stop).WaitAsync(stop);
            return true;
        }
        catch (Exception failure) when (failure is ApiException or StoreUnavailableException)
        {
            // The store reports its own outage.
            return false;
        }
        catch (Exception failure)
        {
            // Whatever the storage throws must not stop the server. Its text names the bucket, so only the log has it.
            stop.ThrowIfCancellationRequested();
            _retryAt[$"{location}"] = context.Time.GetUptime() + RetryInterval;
            context.Logger.LogWarning(
                "cannot write {Subject} to {Location}: {Reason}", subject, location, failure.Message);
            var system = await context.Client.GetAsync(new(Namespace.Resource, null, "kube-system"), stop);
            context.Events.Record("backups", new(system.Key, system.Uid, null, "Warning", "BackupStorageFailed",
                $"Cannot write {subject} to the backup storage; the leader's log has the cause"));
            return false;
        }
    }
}
