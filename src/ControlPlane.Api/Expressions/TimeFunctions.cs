using System.Globalization;

namespace ControlPlane.Api.Expressions;

/// <summary>Accessors for the components of timestamps and durations.</summary>
internal static class TimeFunctions
{
    public static IEnumerable<Function> All =>
    [
        .. Part("getFullYear", time => time.Year),
        .. Part("getMonth", time => time.Month - 1),
        .. Part("getDate", time => time.Day),
        .. Part("getDayOfMonth", time => time.Day - 1),
        .. Part("getDayOfWeek", time => (int)time.DayOfWeek),
        .. Part("getDayOfYear", time => time.DayOfYear - 1),
        .. Part("getHours", time => time.Hour),
        .. Part("getMinutes", time => time.Minute),
        .. Part("getSeconds", time => time.Second),
        .. Part("getMilliseconds", time => time.Millisecond),
        Function.Of<TimeSpan>("(duration).getHours() -> int", span => span.Ticks / TimeSpan.TicksPerHour),
        Function.Of<TimeSpan>("(duration).getMinutes() -> int", span => span.Ticks / TimeSpan.TicksPerMinute),
        Function.Of<TimeSpan>("(duration).getSeconds() -> int", span => span.Ticks / TimeSpan.TicksPerSecond),
        Function.Of<TimeSpan>("(duration).getMilliseconds() -> int",
            span => span.Ticks / TimeSpan.TicksPerMillisecond),
    ];

    private static IEnumerable<Function> Part(string name, Func<DateTimeOffset, int> part) =>
    [
        Function.Of<DateTimeOffset>($"(timestamp).{name}() -> int", time => (long)part(time.ToUniversalTime())),
        Function.Of<DateTimeOffset, string>($"(timestamp).{name}(string) -> int", (time, zone) =>
            OffsetOf(zone, time) is { } shift && IsInCalendar(time.UtcTicks + shift.Ticks)
                ? (long)part(new(time.UtcTicks + shift.Ticks, TimeSpan.Zero))
                : new CelError($"unknown time zone {Documents.Excerpt.Of(zone, 60)}")),
    ];

    private static bool IsInCalendar(long tickCount) => tickCount >= 0 && tickCount <= DateTimeOffset.MaxValue.Ticks;

    // Returns a zone's UTC offset at a time. The zone is a name such as Europe/Berlin or an offset such as +02:00.
    private static TimeSpan? OffsetOf(string zone, DateTimeOffset time)
    {
        var isBehind = zone.StartsWith('-');
        if (TimeSpan.TryParseExact(
            zone.TrimStart('+', '-'), @"hh\:mm", CultureInfo.InvariantCulture, out var shift))
        {
            return isBehind ? -shift : shift;
        }

        return Schedules.TimeZones.TryFind(zone, out var found) ? found.GetUtcOffset(time) : null;
    }
}
