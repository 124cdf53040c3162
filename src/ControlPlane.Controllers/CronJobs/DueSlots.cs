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

    /// <summary>Returns the time after which slots are due. A slot before a change of the schedule is not.</summary>
    /// <param name="last">The last slot that was started, or else the time of the creation.</param>
    public static DateTimeOffset Since(DateTimeOffset last, ObjectMeta metadata, MissedRuns missed, DateTimeOffset now)
    {
        if (missed != MissedRuns.All || ScheduleChange.TimeOf(metadata) is not { } changed) return last;
        return changed > last && changed - now <= ClockCorrection.SkewMax ? changed : last;
    }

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

        if (LatestIn(clock, since, now) is not { } latest) return default;
        var isTooLate = deadline is { } limit && now - latest > limit;
        return new(latest, isTooLate, CountExceeds(clock, countedFrom, now));
    }

    // Searches backward from now in doubling steps, to avoid iterating minute by minute over a year of suspension.
    private static DateTimeOffset? LatestIn(CronClock clock, DateTimeOffset since, DateTimeOffset now)
    {
        for (var step = TimeSpan.FromMinutes(1); ; step *= 2)
        {
            var start = Saturating.Add(now, -step);
            var isAll = start <= since;
            if (isAll) start = since;
            DateTimeOffset? latest = null;
            for (var slot = clock.Next(start); slot <= now; slot = clock.Next(slot.Value)) latest = slot;
            if (latest is not null || isAll) return latest;
        }
    }

    private static bool CountExceeds(CronClock clock, DateTimeOffset since, DateTimeOffset now)
    {
        var count = 0;
        for (var slot = clock.Next(since); slot <= now && count <= MissedMax; slot = clock.Next(slot.Value)) count++;
        return count > MissedMax;
    }
}
