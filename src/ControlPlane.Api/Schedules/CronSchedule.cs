using System.Diagnostics.CodeAnalysis;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Api.Schedules;

/// <summary>
/// A cron schedule in Kubernetes' syntax: five fields (minute, hour, day of month, month, day of week), a macro such as
/// <c>@hourly</c>, or <c>@every 90m</c>. Immutable.
/// </summary>
/// <remarks>
/// If both day fields are restricted, either may match, so <c>0 0 13 * 5</c> runs on every 13th and every Friday.
/// <c>*</c>, <c>?</c> and <c>*/1</c> count as unrestricted, but <c>*/2</c> does not.
/// </remarks>
public sealed class CronSchedule
{
    // February 29 occurs within five years, except around 2100. Anything rarer is treated as never.
    private const int SearchYears = 5;

    private readonly CronField _minutes;
    private readonly CronField _hours;
    private readonly CronField _daysOfMonth;
    private readonly CronField _months;
    private readonly CronField _daysOfWeek;
    private readonly TimeSpan? _every;
    private readonly RepeatingInterval? _repeating;

    private CronSchedule(
        CronField minutes, CronField hours, CronField daysOfMonth, CronField months, CronField daysOfWeek)
    {
        _minutes = minutes;
        _hours = hours;
        _daysOfMonth = daysOfMonth;
        _months = months;
        _daysOfWeek = daysOfWeek;
    }

    private CronSchedule(TimeSpan every) => _every = every;

    private CronSchedule(RepeatingInterval repeating) => _repeating = repeating;

    /// <summary>The interval of an <c>@every</c> schedule, or null for a calendar schedule.</summary>
    public TimeSpan? Interval => _every;

    /// <summary>
    /// Whether it names times of the day, as <c>30 2 * * *</c> does. With <c>*</c> in the minute or the hour, or with
    /// all hours, it names a frequency instead.
    /// </summary>
    internal bool HasFixedTimes { get; private init; }

    /// <summary>Parses a schedule.</summary>
    /// <exception cref="FormatException">The schedule is invalid. The message matches Kubernetes'.</exception>
    public static CronSchedule Parse(string text)
    {
        // Kubernetes rejects "TZ" anywhere, because a TZ= or CRON_TZ= prefix would conflict with spec.timeZone.
        if (text.Contains("TZ", StringComparison.Ordinal))
        {
            throw new FormatException("cannot use TZ or CRON_TZ in schedule, use timeZone field instead");
        }
        if (text.Length == 0) throw new FormatException("empty spec string");
        if (text[0] == '@') return ParseMacro(text);

        var fields = text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        if (fields.Length != 5)
        {
            throw new FormatException(
                $"expected exactly 5 fields, found {fields.Length}: [{string.Join(' ', fields)}]");
        }
        var minutes = CronField.Parse(fields[0], CronField.Minutes);
        var hours = CronField.Parse(fields[1], CronField.Hours);
        var hasWildcard = (fields[0] + fields[1]).AsSpan().ContainsAny('*', '?');
        return new(
            minutes,
            hours,
            CronField.Parse(fields[2], CronField.DaysOfMonth),
            CronField.Parse(fields[3], CronField.Months),
            CronField.Parse(fields[4], CronField.DaysOfWeek))
        {
            HasFixedTimes = !hasWildcard && !Enumerable.Range(0, 24).All(hours.Has),
        };
    }

    /// <summary>Like <see cref="Parse"/>, but also accepts a <see cref="RepeatingInterval"/>.</summary>
    internal static CronSchedule ParseWithIntervals(string text, DateTimeOffset defaultStart) =>
        text.StartsWith('R') ? new(new RepeatingInterval(text, defaultStart)) : Parse(text);

    public static bool TryParse(
        string text, [NotNullWhen(true)] out CronSchedule? schedule, [NotNullWhen(false)] out string? error)
    {
        try
        {
            schedule = Parse(text);
            error = null;
            return true;
        }
        catch (FormatException rejected)
        {
            schedule = null;
            error = rejected.Message;
            return false;
        }
    }

    /// <summary>
    /// Returns the first run strictly after <paramref name="after"/>, in UTC, or null if there is none within five
    /// years. A local time that daylight saving time skips does not run that day, and one that it repeats runs twice.
    /// </summary>
    /// <param name="zone">
    /// The schedule's time zone. Pass <see cref="TimeZoneInfo.Utc"/> if the CronJob has none.
    /// </param>
    public DateTimeOffset? Next(DateTimeOffset after, TimeZoneInfo zone)
    {
        if (_repeating is not null) return _repeating.Next(after, zone);
        var start = after.UtcDateTime;
        if (_every is { } every)
        {
            return new DateTimeOffset(start.AddTicks(-(start.Ticks % TimeSpan.TicksPerSecond)) + every, TimeSpan.Zero);
        }

        var instant = start.AddTicks(TimeSpan.TicksPerMinute - start.Ticks % TimeSpan.TicksPerMinute);
        var yearLast = Local(instant, zone).Year + SearchYears;
        while (true)
        {
            var local = Local(instant, zone);
            if (local.Year > yearLast) return null;
            DateTime next;
            if (!_months.Has(local.Month))
            {
                next = FirstInstant(new DateTime(local.Year, local.Month, 1).AddMonths(1), zone);
            }
            else if (!MatchesDay(local)) next = FirstInstant(local.Date.AddDays(1), zone);
            else if (!_hours.Has(local.Hour)) next = instant.AddMinutes(60 - local.Minute);
            else if (!_minutes.Has(local.Minute))
            {
                next = instant.AddMinutes(_minutes.NextAfter(local.Minute, otherwise: 60) - local.Minute);
            }
            else return new DateTimeOffset(instant, TimeSpan.Zero);

            // Near a DST transition the next local day can map to an earlier instant, so advance by an hour instead.
            instant = next > instant ? next : instant.AddHours(1);
        }
    }

    /// <summary>
    /// Like <c>Next</c>, but runs each local time exactly once. A skipped time runs at the DST transition, and a
    /// repeated time runs only on its first occurrence.
    /// </summary>
    public DateTimeOffset? NextOnce(DateTimeOffset after, TimeZoneInfo zone)
    {
        if (_every is not null || _repeating is not null) return Next(after, zone);
        // Iterate over wall-clock times and map each to the zone. After clocks go back, the first few are in the past.
        DateTimeOffset? wall = new DateTimeOffset(Local(after.UtcDateTime, zone), TimeSpan.Zero);
        while ((wall = Next(wall.Value, TimeZoneInfo.Utc)) is { } next)
        {
            var instant = FirstInstant(next.UtcDateTime, zone);
            if (instant > after.UtcDateTime) return new DateTimeOffset(instant, TimeSpan.Zero);
        }

        return null;
    }

    private static CronSchedule ParseMacro(string text)
    {
        const string EveryPrefix = "@every ";
        if (text.StartsWith(EveryPrefix, StringComparison.Ordinal))
        {
            var interval = text[EveryPrefix.Length..];
            if (!GoDuration.TryParse(interval, out var duration) || duration.Duration() > GoDuration.PracticalMax)
            {
                throw new FormatException(
                    $"failed to parse duration {text}: \"{interval}\" is not a duration such as 90m or 1h30m");
            }

            var wholeSeconds = TimeSpan.FromSeconds(Math.Floor(duration.TotalSeconds));
            return new(wholeSeconds < TimeSpan.FromSeconds(1) ? TimeSpan.FromSeconds(1) : wholeSeconds);
        }

        return text switch
        {
            "@yearly" or "@annually" => Parse("0 0 1 1 *"),
            "@monthly" => Parse("0 0 1 * *"),
            "@weekly" => Parse("0 0 * * 0"),
            "@daily" or "@midnight" => Parse("0 0 * * *"),
            "@hourly" => Parse("0 * * * *"),
            _ => throw new FormatException($"unrecognized descriptor: {text}"),
        };
    }

    private bool MatchesDay(DateTime local)
    {
        var isDayOfMonth = _daysOfMonth.Has(local.Day);
        var isDayOfWeek = _daysOfWeek.Has((int)local.DayOfWeek);
        return _daysOfMonth.IsWildcard || _daysOfWeek.IsWildcard ? isDayOfMonth
            && isDayOfWeek : isDayOfMonth || isDayOfWeek;
    }

    private static DateTime Local(DateTime instant, TimeZoneInfo zone) => instant + zone.GetUtcOffset(instant);

    // Returns the first instant whose local time is at or after the given one: the first occurrence of a repeated time,
    // or the transition for a skipped time.
    internal static DateTime FirstInstant(DateTime local, TimeZoneInfo zone)
    {
        var wall = DateTime.SpecifyKind(local, DateTimeKind.Utc);
        // UTC offsets are less than a day, so these are the offsets before and after any nearby transition.
        var one = wall - zone.GetUtcOffset(wall.AddDays(-1));
        var other = wall - zone.GetUtcOffset(wall.AddDays(1));
        var (early, late) = one < other ? (one, other) : (other, one);
        if (Local(early, zone) == wall) return early;
        if (Local(late, zone) == wall) return late;
        while (late - early > TimeSpan.FromMinutes(1))
        {
            var middle = early.AddMinutes(Math.Floor((late - early).TotalMinutes / 2));
            if (Local(middle, zone) < wall) early = middle;
            else late = middle;
        }

        return late;
    }
}
