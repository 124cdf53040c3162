using ControlPlane.Agent.Lifecycle;

namespace ControlPlane.Agent.Usage;

/// <summary>Detects a hung disk, which still reports its free space, by a periodic synced write.</summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class DiskProbe(string data, TaskSupervisor tasks, TimeProvider time) : IAgentComponent
{
    private const long Idle = long.MinValue;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    private long _startedAt = Idle;

    /// <summary>How long the current write has taken, or zero between two. Thread-safe.</summary>
    public TimeSpan Stall
    {
        get
        {
            var startedAt = Volatile.Read(ref _startedAt);
            return startedAt == Idle ? TimeSpan.Zero : time.GetElapsedTime(startedAt);
        }
    }

    // A blocked write cannot be canceled, so a shutdown does not wait for it.
    public void Start() => tasks.Every("disk-probe", Interval, stop => Task.Run(Write, stop).WaitAsync(stop));

    private void Write()
    {
        Volatile.Write(ref _startedAt, time.GetTimestamp());
        try
        {
            var options = new FileStreamOptions
            {
                Mode = FileMode.OpenOrCreate,
                Access = FileAccess.Write,
                UnixCreateMode = AtomicFile.OwnerOnly,
            };
            using var file = new FileStream(Path.Combine(data, "disk-probe"), options);
            file.Write("\n"u8);
            file.Flush(flushToDisk: true);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The disk has responded. A full one is reported by its free space.
        }
        finally
        {
            Volatile.Write(ref _startedAt, Idle);
        }
    }
}
