using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Api.Schedules;

/// <summary>An ISO 8601 duration, such as <c>P1M2DT12H</c>. Months and days vary in length.</summary>
public readonly partial record struct IsoDuration(long Months, long Days, long Seconds)
{
    /// <summary>Parses a duration whose parts are whole numbers.</summary>
    public static bool TryParse(string text, out IsoDuration duration)
    {
        var match = Syntax().Match(text);
        duration = new(12 * Part(1) + Part(2), 7 * Part(3) + Part(4), 3600 * Part(5) + 60 * Part(6) + Part(7));
        return match.Success;

        long Part(int number) => match.Groups[number] is { Success: true } part
            ? long.Parse(part.ValueSpan[..^1], CultureInfo.InvariantCulture) : 0;
    }

    [GeneratedRegex(@"\AP(?=.)([0-9]{1,9}Y)?([0-9]{1,9}M)?([0-9]{1,9}W)?([0-9]{1,9}D)?"
        + @"(?:T(?=.)([0-9]{1,9}H)?([0-9]{1,9}M)?([0-9]{1,9}S)?)?\z")]
    private static partial Regex Syntax();
}

/// <summary>
/// An ISO 8601 repeating interval: <c>R[COUNT]/[START]/DURATION</c> or <c>R[COUNT]/START/END</c>. Every occurrence is
/// computed from the start, so <c>P1M</c> from January 31 gives February 28 and then March 31.
/// </summary>
internal sealed class RepeatingInterval
{
    // Later occurrences do not exist, which keeps all arithmetic within the range of DateTime.
    private const int YearMin = 1900, YearMax = 9000;
    private const double SecondsPerYear = 366 * 86_400;

    private static readonly string[] TimeFormats =
        ["yyyy-MM-dd'T'HH:mm:ss.FFFFFFFK", "yyyy-MM-dd'T'HH:mmK", "yyyyMMdd'T'HHmmssK", "yyyy-MM-dd"];

    private readonly long _count = long.MaxValue;
    private readonly DateTimeOffset _start;
    private readonly bool _hasOffset;
    private readonly IsoDuration _period;

    /// <param name="defaultStart">Used if the interval has no start.</param>
    /// <exception cref="FormatException">The message names the invalid part.</exception>
    public RepeatingInterval(string text, DateTimeOffset defaultStart)
    {
        var (count, start, period) = text.Split('/') switch
        {
            [['R', .. var first], var second, var third] => (first, second, third),
            [['R', .. var first], var second] => (first, "", second),
            _ => throw new FormatException("expected R[COUNT]/[START]/DURATION, such as R/2026-01-01T00:00:00Z/PT2H"),
        };
        if (count is not ("" or "-1")
            && !long.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out _count))
        {
            throw new FormatException($"\"R{count}\" is not a count of runs, such as R10, or R for no limit");
        }

        _hasOffset = start is "" or [.., 'Z'] || start.LastIndexOfAny(['+', '-']) > "yyyy-MM-dd".Length;
        _start = start == "" ? defaultStart : TimeOf(start) ?? throw new FormatException(
            $"the start \"{start}\" is not a time such as 2026-01-01T00:00:00Z, in the years {YearMin} to {YearMax}");
        if (!IsoDuration.TryParse(period, out _period) && start != "" && TimeOf(period) is { } end && end > _start)
        {
            _period = new(0, 0, (long)(end - _start).TotalSeconds);
        }

        if (_period == default)
        {
            throw new FormatException(
                $"\"{period}\" is not a positive duration in whole numbers, such as PT90M, PT2H, P1D or P1M");
        }

        var yearsEach = _period.Months / 12.0 + (_period.Days * 86_400.0 + _period.Seconds) / SecondsPerYear;
        _count = Math.Min(_count, 1 + (long)((YearMax - _start.Year) / yearsEach));
    }

    /// <summary>Returns the first occurrence strictly after a time, in UTC, or null if there is none.</summary>
    /// <param name="zone">
    /// The zone of a start without an offset, and of the calendar. With UTC, the calendar is in the start's offset.
    /// </param>
    public DateTimeOffset? Next(DateTimeOffset after, TimeZoneInfo zone)
    {
        var low = 0L;
        var high = _count;
        while (low < high)
        {
            var middle = low + (high - low) / 2;
            if (OccurrenceAt(middle, zone) > after.UtcDateTime) high = middle;
            else low = middle + 1;
        }

        return low < _count ? new DateTimeOffset(OccurrenceAt(low, zone), TimeSpan.Zero) : null;
    }

    private DateTime OccurrenceAt(long index, TimeZoneInfo zone)
    {
        var isFixed = _hasOffset && (zone == TimeZoneInfo.Utc || index * (_period.Months + _period.Days) == 0);
        var local = (_hasOffset && !isFixed ? TimeZoneInfo.ConvertTime(_start, zone) : _start).DateTime
            .AddMonths((int)(index * _period.Months)).AddTicks(index * _period.Days * TimeSpan.TicksPerDay);
        return (isFixed ? local - _start.Offset : CronSchedule.FirstInstant(local, zone))
            .AddTicks(index * _period.Seconds * TimeSpan.TicksPerSecond);
    }

    // Drops fractions of a second, which a status cannot store.
    private static DateTimeOffset? TimeOf(string text) => DateTimeOffset.TryParseExact(
        text, TimeFormats, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
        && time.Year is >= YearMin and <= YearMax ? time.AddTicks(-(time.Ticks % TimeSpan.TicksPerSecond)) : null;
}
