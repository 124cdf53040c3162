namespace ControlPlane.Api.Quantities;

/// <summary>
/// Saturating arithmetic for user-supplied numbers. Results are clamped instead of overflowing, so that no object can
/// make a controller, timer or agent throw.
/// </summary>
/// <remarks>
/// In code that reads objects, a test forbids <c>TimeSpan.FromSeconds</c>, <c>AddSeconds</c> and similar calls with
/// non-literal arguments.
/// </remarks>
public static class Saturating
{
    /// <summary>
    /// One century, which exceeds any process lifetime and can still be added to a date several times.
    /// </summary>
    public static readonly TimeSpan DurationMax = TimeSpan.FromDays(36_525);

    // .NET rejects timers longer than 49.7 days.
    private static readonly TimeSpan TimerWaitMax = TimeSpan.FromDays(1);

    /// <summary>Converts seconds to a duration, clamped to plus or minus one century.</summary>
    public static TimeSpan Seconds(long seconds) =>
        TimeSpan.FromSeconds(Math.Clamp(seconds, -(long)DurationMax.TotalSeconds, (long)DurationMax.TotalSeconds));

    /// <summary>Like <see cref="Seconds(long)"/>, for fractional seconds. NaN becomes zero.</summary>
    public static TimeSpan Seconds(double seconds) =>
        double.IsNaN(seconds)
            ? TimeSpan.Zero
            : TimeSpan.FromSeconds(Math.Clamp(seconds, -DurationMax.TotalSeconds, DurationMax.TotalSeconds));

    /// <summary>Adds a duration to a time, clamping to the representable range. The result is in UTC.</summary>
    public static DateTimeOffset Add(DateTimeOffset time, TimeSpan duration)
    {
        var ticks = (Int128)time.UtcTicks + duration.Ticks;
        return new((long)Int128.Clamp(ticks, 0, DateTimeOffset.MaxValue.UtcTicks), TimeSpan.Zero);
    }

    /// <summary>Returns the sum of the counts, capped at <see cref="int.MaxValue"/>.</summary>
    public static int Sum(IEnumerable<int> counts)
    {
        var sum = 0L;
        foreach (var count in counts) sum += count;
        return (int)Math.Clamp(sum, int.MinValue, int.MaxValue);
    }

    /// <summary>
    /// Clamps a timer delay to between zero and one day. The caller must check the time again when the timer fires.
    /// </summary>
    public static TimeSpan TimerWait(TimeSpan wait) => new(Math.Clamp(wait.Ticks, 0, TimerWaitMax.Ticks));
}
