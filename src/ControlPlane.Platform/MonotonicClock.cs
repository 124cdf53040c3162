namespace ControlPlane.Platform;

/// <summary>The clock for deadlines and ages within one process. Unlike the wall clock, it never steps.</summary>
internal static class MonotonicClock
{
    /// <summary>Returns the time since an arbitrary moment. Never store it, or compare it between processes.</summary>
    public static TimeSpan GetUptime(this TimeProvider time) =>
        new((long)((Int128)time.GetTimestamp() * TimeSpan.TicksPerSecond / time.TimestampFrequency));
}
