using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.CronJobs;

/// <summary>The scheduled times that have passed since the last one that was started.</summary>
/// <param name="Slot">The slot to start, or null if none is due.</param>
/// <param name="IsTooLate">Whether the slot is past the starting deadline.</param>
/// <param name="HasManyMissed">
/// Whether more than 100 slots were missed, after a clock jump or a long time without a leader.
/// </param>
internal readonly record struct DueSlots(DateTimeOffset? Slot, bool IsTooLate, bool HasManyMissed)
{
    // An overnight outage can miss hundreds of runs. Limit the catch-up so that it does not swamp a recovering cluster.
    public const int ConcurrentCatchUpRunsMax = 10;

    private const int MissedMax = 100;

    // A new leader takes over within seconds, so a slot older than this counts as missed.
    private static readonly TimeSpan MissedAfter = TimeSpan.FromMinutes(1);

    public static MissedRuns PolicyOf(ObjectMeta metadata, string? concurrencyPolicy)
    {
        var name = metadata.Annotations?.GetValueOrDefault(CronClock.MissedRunsAnnotation);
        _ = Enum.TryParse(name, out MissedRuns missed);
        // With Replace, each run would immediately delete the previous one, so start only the latest.
        return missed == MissedRuns.All && concurrencyPolicy == "Replace" ? MissedRuns.Latest : missed;
    }

    /// <summary>Applies the last change of the schedule to a clock, unless a wrong clock has recorded it.</summary>
    public static CronClock SinceChange(CronClock clock, ObjectMeta metadata, DateTimeOffset now) =>
        ScheduleChange.Of(metadata) is { } change && change.Time - now <= ClockCorrection.SkewMax
            ? clock.With(change)
            : clock;

    /// <param name="since">Only slots strictly after this time are due.</param>
    public static DueSlots Find(
        DateTimeOffset since, long? deadlineSeconds, CronClock clock, MissedRuns missed, DateTimeOffset now)
    {
        var deadline = deadlineSeconds is { } seconds ? Saturating.Seconds(seconds) : (TimeSpan?)null;
        if (missed == MissedRuns.Skip && !(deadline < MissedAfter)) deadline = MissedAfter;
        var countedFrom = deadline is { } window && now - since > window ? now - window : since;
        if (missed == MissedRuns.All && clock.Next(countedFrom) is { } oldest && oldest <= now)
        {
            return new(oldest, IsTooLate: false, HasManyMissed: false);
        }

        if (clock.LatestIn(since, now) is not { } latest) return default;
        var isTooLate = deadline is { } limit && now - latest > limit;
        return new(latest, isTooLate, CountExceeds(clock, countedFrom, now));
    }

    private static bool CountExceeds(CronClock clock, DateTimeOffset since, DateTimeOffset now)
    {
        var count = 0;
        for (var slot = clock.Next(since); slot <= now && count <= MissedMax; slot = clock.Next(slot.Value)) count++;
        return count > MissedMax;
    }
}
