namespace ControlPlane.Platform;

/// <summary>
/// Lets the polls of a process wake together. Waking a thread costs more than most polls do, so an idle process pays
/// for the number of distinct moments, not for the number of polls.
/// </summary>
internal static class SharedRounds
{
    /// <summary>
    /// Waits for about the interval: until the nearest multiple of it, or of a second if it is longer. One wait can be
    /// half of that shorter or longer, and the following ones keep the rate. Use intervals that divide a second.
    /// </summary>
    /// <remarks>Any other clock than the system's has no threads to wake, and waits for exactly the interval.</remarks>
    public static Task WaitForRoundAsync(this TimeProvider time, TimeSpan interval, CancellationToken cancellationToken)
    {
        // The system's timers count in this clock.
        var delay = time == TimeProvider.System ? DelayAt(Environment.TickCount64, interval) : interval;
        return Task.Delay(delay, time, cancellationToken);
    }

    public static TimeSpan DelayAt(long nowMilliseconds, TimeSpan interval)
    {
        if (interval.Ticks < TimeSpan.TicksPerMillisecond) return interval;
        var now = nowMilliseconds * TimeSpan.TicksPerMillisecond;
        var grid = Math.Min(interval.Ticks, TimeSpan.TicksPerSecond);
        var end = (now + interval.Ticks + (grid / 2)) / grid * grid;
        return TimeSpan.FromTicks(end - now);
    }
}
