using System.Globalization;

namespace ControlPlane.Api.Quantities;

/// <summary>Parses Go durations such as <c>1h30m</c>, <c>-1.5s</c> or <c>0</c>, with 100 ns resolution.</summary>
internal static class GoDuration
{
    /// <summary>100 years: longer than any real schedule or timeout, and safe to add to the current time.</summary>
    public static readonly TimeSpan PracticalMax = TimeSpan.FromDays(36_600);

    private const string Digits = "0123456789.";

    /// <param name="allowsDays">Whether to accept the unit <c>d</c>, which Go does not have.</param>
    public static bool TryParse(string text, out TimeSpan duration, bool allowsDays = false)
    {
        duration = default;
        var rest = text.AsSpan();
        if (rest is ['-' or '+', ..]) rest = rest[1..];
        if (rest is "0") return true;
        var tickCount = 0m;
        do
        {
            var length = rest.IndexOfAnyExcept(Digits);
            if (length < 1 || !decimal.TryParse(
                rest[..length], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number))
            {
                return false;
            }

            rest = rest[length..];
            var unit = rest.IndexOfAny(Digits) is >= 0 and var end ? rest[..end] : rest;
            rest = rest[unit.Length..];
            var unitTicks = unit switch
            {
                "ns" => 0.01m,
                "us" or "µs" or "μs" => TimeSpan.TicksPerMicrosecond,
                "ms" => TimeSpan.TicksPerMillisecond,
                "s" => TimeSpan.TicksPerSecond,
                "m" => TimeSpan.TicksPerMinute,
                "h" => TimeSpan.TicksPerHour,
                "d" when allowsDays => TimeSpan.TicksPerDay,
                _ => 0,
            };
            if (unitTicks == 0 || number > (long.MaxValue - tickCount) / unitTicks) return false;
            tickCount += number * unitTicks;
        }
        while (!rest.IsEmpty);

        duration = new((long)(text[0] == '-' ? -tickCount : tickCount));
        return true;
    }
}
