namespace ControlPlane.Agent.Images.Registries;

/// <summary>Counts the image pulls of this process. Thread-safe.</summary>
internal static class PullCounters
{
    private static long _count, _failedCount, _ticks;

    public static (long Count, long FailedCount, TimeSpan Duration) Totals =>
        (Interlocked.Read(ref _count), Interlocked.Read(ref _failedCount), new(Interlocked.Read(ref _ticks)));

    public static void Add(TimeSpan duration, bool hasFailed)
    {
        Interlocked.Increment(ref _count);
        if (hasFailed) Interlocked.Increment(ref _failedCount);
        Interlocked.Add(ref _ticks, Math.Max(0, duration.Ticks));
    }
}
