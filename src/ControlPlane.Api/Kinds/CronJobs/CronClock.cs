using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Schedules;

namespace ControlPlane.Api.Kinds.CronJobs;

/// <summary>Computes a CronJob's run times from its schedule and time zone.</summary>
/// <param name="clockChanges">The value of <see cref="ClockChangesAnnotation"/>, or null.</param>
/// <param name="anchor">
/// The time that <c>@every</c> counts from: the last schedule time, or else the creation time.
/// </param>
public sealed class CronClock(CronSchedule schedule, TimeZoneInfo zone, string? clockChanges, DateTimeOffset anchor)
{
    /// <summary>
    /// Controls how daylight saving time affects the schedule. By default, as in Kubernetes, skipped local times do not
    /// run and repeated ones run twice. With <see cref="Once"/>, each runs exactly once.
    /// </summary>
    public const string ClockChangesAnnotation = "controlplane.dev/dst";

    public const string Once = "once";

    /// <summary>Selects a <see cref="MissedRuns"/> policy by name.</summary>
    public const string MissedRunsAnnotation = "controlplane.dev/missed-runs";

    /// <summary>
    /// Earlier releases stored <see cref="Preview"/> here. The controller removes it, because tools report it as drift.
    /// </summary>
    public const string NextRunsAnnotation = "controlplane.dev/next-runs";

    private const int PreviewCount = 3;

    /// <summary>
    /// Returns the first run strictly after <paramref name="after"/>, in UTC, or null if there is none within five
    /// years.
    /// </summary>
    public DateTimeOffset? Next(DateTimeOffset after)
    {
        if (schedule.Interval is not { } every)
        {
            return clockChanges == Once ? schedule.NextOnce(after, zone) : schedule.Next(after, zone);
        }

        var count = after < anchor ? 1 : (after - anchor).Ticks / every.Ticks + 1;
        return Saturating.Add(anchor, every * count);
    }

    /// <summary>Formats a time in the CronJob's zone, such as <c>2026-03-29T03:00:00+02:00</c>.</summary>
    public string Show(DateTimeOffset time) => Timestamps.FormatLocal(TimeZoneInfo.ConvertTime(time, zone));

    /// <summary>Returns the next three runs, separated by commas, or "" if there is none within five years.</summary>
    public string Preview(DateTimeOffset now) => string.Join(", ", After(now).Take(PreviewCount).Select(Show));

    /// <summary>Enumerates all runs after a time. The sequence may be infinite.</summary>
    public IEnumerable<DateTimeOffset> After(DateTimeOffset now)
    {
        for (var next = Next(now); next is { } time; next = Next(time)) yield return time;
    }

    /// <summary>Creates the clock for a CronJob from its parsed schedule and zone.</summary>
    public static CronClock Of(CronJob cronJob, CronSchedule schedule, TimeZoneInfo zone) => new(schedule, zone,
        cronJob.Metadata.Annotations?.GetValueOrDefault(ClockChangesAnnotation),
        cronJob.Status.LastScheduleTime ?? cronJob.Metadata.CreationTimestamp);
}
