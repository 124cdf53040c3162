using System.Text.Json.Nodes;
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
    /// A fixed local time runs exactly once when the clocks change. With <see cref="Once"/>, so does each local time of
    /// a frequency such as <c>0 * * * *</c>, which otherwise follows the elapsed time.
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

    private ScheduleChange? Change { get; init; }

    /// <summary>
    /// Returns the first run strictly after <paramref name="after"/>, in UTC, or null if there is none within five
    /// years.
    /// </summary>
    public DateTimeOffset? Next(DateTimeOffset after)
    {
        if (Change is not { } change || after >= change.Time) return NextInSchedule(after);
        foreach (var slot in change.Waiting)
        {
            if (slot > after) return slot;
        }

        return NextInSchedule(change.Time);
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

    /// <summary>Creates the clock of a CronJob or Workflow. Null if its schedule or zone is invalid.</summary>
    internal static CronClock? Of(JsonObject document, DateTimeOffset created, DateTimeOffset anchor)
    {
        if (!TimeZones.TryFind(document.TextOrNull("spec", "timeZone"), out var zone)) return null;
        try
        {
            return new(CronSchedule.ParseWithIntervals(document.Text("spec", "schedule"), created), zone,
                document.TextOrNull("metadata", "annotations", ClockChangesAnnotation), anchor);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    /// <summary>Returns a clock whose only runs before a change of the schedule are those that were waiting.</summary>
    internal CronClock With(ScheduleChange? change) => new(schedule, zone, clockChanges, anchor) { Change = change };

    /// <summary>Returns the last run after <paramref name="since"/> and until <paramref name="now"/>, if any.</summary>
    // Searches backward from now in doubling steps, to avoid iterating minute by minute over a year of suspension.
    internal DateTimeOffset? LatestIn(DateTimeOffset since, DateTimeOffset now)
    {
        for (var step = TimeSpan.FromMinutes(1); ; step *= 2)
        {
            var start = Saturating.Add(now, -step);
            var isAll = start <= since;
            if (isAll) start = since;
            DateTimeOffset? latest = null;
            for (var slot = Next(start); slot <= now; slot = Next(slot.Value)) latest = slot;
            if (latest is not null || isAll) return latest;
        }
    }

    private DateTimeOffset? NextInSchedule(DateTimeOffset after)
    {
        if (schedule.Interval is not { } every)
        {
            var runsOnce = schedule.HasFixedTimes || clockChanges == Once;
            return runsOnce ? schedule.NextOnce(after, zone) : schedule.Next(after, zone);
        }

        var count = after < anchor ? 1 : (after - anchor).Ticks / every.Ticks + 1;
        return Saturating.Add(anchor, every * count);
    }
}
