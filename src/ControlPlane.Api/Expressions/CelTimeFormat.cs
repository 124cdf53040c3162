using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>Parses and formats CEL timestamps and durations, with 100 ns resolution.</summary>
internal static partial class CelTimeFormat
{
    // Longer units first, because "m" is a prefix of "ms".
    private static readonly (string Name, decimal TickCount)[] Units =
    [
        ("ns", 0.01m), ("us", 10), ("µs", 10), ("μs", 10), ("ms", TimeSpan.TicksPerMillisecond),
        ("s", TimeSpan.TicksPerSecond), ("m", TimeSpan.TicksPerMinute), ("h", TimeSpan.TicksPerHour),
    ];

    /// <summary>Parses a date or an RFC 3339 timestamp.</summary>
    public static bool TryReadTimestamp(string text, out DateTimeOffset time) =>
        Timestamps.TryParse(text, out time) || DateTimeOffset.TryParseExact(
            text, "yyyy-MM-dd", CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out time);

    /// <summary>Parses a Go duration such as <c>1h30m</c>, <c>-1.5s</c> or <c>0</c>.</summary>
    public static bool TryReadDuration(string text, out TimeSpan duration)
    {
        duration = default;
        var rest = text.AsSpan();
        var isNegative = rest.StartsWith("-");
        if (isNegative || rest.StartsWith("+")) rest = rest[1..];
        if (rest is "0") return true;
        if (rest.IsEmpty) return false;
        var tickCount = 0m;
        while (!rest.IsEmpty)
        {
            var length = rest.IndexOfAnyExcept("0123456789.");
            // 17 digits exceed any valid duration and cannot overflow a decimal with any unit.
            if (length is < 1 or > 17 || !decimal.TryParse(
                rest[..length], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number))
            {
                return false;
            }

            rest = rest[length..];
            var unit = UnitOf(rest);
            if (unit.Name is null) return false;
            rest = rest[unit.Name.Length..];
            tickCount += number * unit.TickCount;
            if (tickCount > long.MaxValue) return false;
        }

        duration = new((long)(isNegative ? -tickCount : tickCount));
        return true;
    }

    /// <summary>
    /// Parses a value of <c>format: duration</c>, which may also be <c>2d</c> or <c>1 week 3 days</c>. As in
    /// Kubernetes, one known unit is enough and the rest is ignored.
    /// </summary>
    public static bool TryReadSchemaDuration(string text, out TimeSpan duration)
    {
        if (TryReadDuration(text, out duration)) return true;
        double? tickCount = null;
        for (var match = Amount().Match(text); match.Success; match = match.NextMatch())
        {
            tickCount = match.Groups[2].Value.ToLowerInvariant() switch
            {
                "ns" or ['n', 'a', 'n', 'o', ..] => Add(match, 0.01),
                "us" or "µs" or ['m', 'i', 'c', 'r', 'o', ..] => Add(match, TimeSpan.TicksPerMicrosecond),
                "ms" or ['m', 'i', 'l', 'l', 'i', ..] => Add(match, TimeSpan.TicksPerMillisecond),
                "s" or ['s', 'e', 'c', ..] => Add(match, TimeSpan.TicksPerSecond),
                "m" or ['m', 'i', 'n', ..] => Add(match, TimeSpan.TicksPerMinute),
                "h" or "hr" or ['h', 'o', 'u', 'r', ..] => Add(match, TimeSpan.TicksPerHour),
                "d" or ['d', 'a', 'y', ..] => Add(match, TimeSpan.TicksPerDay),
                "w" or "wk" or ['w', 'e', 'e', 'k', ..] => Add(match, 7 * TimeSpan.TicksPerDay),
                _ => tickCount,
            };
        }

        duration = new(long.CreateSaturating(tickCount ?? 0));
        return tickCount is not null;

        double Add(Match match, double unit) =>
            (tickCount ?? 0) + (double.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture) * unit);
    }

    /// <summary>Formats a duration in seconds, such as <c>5400s</c>.</summary>
    public static string Write(TimeSpan duration) =>
        ((decimal)duration.Ticks / TimeSpan.TicksPerSecond).ToString("0.#######", CultureInfo.InvariantCulture) + "s";

    public static string Write(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.FFFFFFF'Z'", CultureInfo.InvariantCulture);

    private static (string? Name, decimal TickCount) UnitOf(ReadOnlySpan<char> text)
    {
        foreach (var unit in Units)
        {
            if (text.StartsWith(unit.Name)) return unit;
        }

        return default;
    }

    [GeneratedRegex(@"(?<![0-9])((?>[0-9]+))(?>\s*)([A-Za-zµ]+)")]
    private static partial Regex Amount();
}
