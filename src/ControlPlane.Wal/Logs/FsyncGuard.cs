using System.Diagnostics;
using System.Diagnostics.Metrics;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Logs;

/// <summary>
/// Serializes fsync calls and fails all of them after the first failure. Linux reports a writeback error only once per
/// open file, so a second caller would otherwise see success.
/// </summary>
internal sealed class FsyncGuard
{
    private static readonly Histogram<double> Durations = new Meter("ControlPlane.Wal").CreateHistogram<double>(
        "etcd_disk_wal_fsync_duration_seconds", null, "The latency of the log's fsync calls.");

    private readonly Lock _gate = new();
    private IOException? _failure;

    public void Sync(IStorageFile file)
    {
        lock (_gate)
        {
            if (_failure is not null) throw new IOException(_failure.Message, _failure);
            try
            {
                var started = Stopwatch.GetTimestamp();
                file.Sync();
                Durations.Record(Stopwatch.GetElapsedTime(started).TotalSeconds);
            }
            catch (IOException exception)
            {
                _failure = exception;
                throw;
            }
        }
    }
}
