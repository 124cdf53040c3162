using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Api.Expressions;

/// <summary>Parses and formats CEL timestamps and durations, with 100 ns resolution.</summary>
internal static partial class CelTimeFormat
{
    /// <summary>Parses a date or an RFC 3339 timestamp.</summary>
    public static bool TryReadTimestamp(string text, out DateTimeOffset time) =>
        Timestamps.TryParse(text, out time) || DateTimeOffset.TryParseExact(
            text, "yyyy-MM-dd", CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out time);

    /// <summary>
    /// Parses a value of <c>format: duration</c>, which may also be <c>2d</c> or <c>1 week 3 days</c>. As in
    /// Kubernetes, one known unit is enough and the rest is ignored.
    /// </summary>
    public static bool TryReadSchemaDuration(string text, out TimeSpan duration)
    {
        if (GoDuration.TryParse(text, out duration)) return true;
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

    [GeneratedRegex(@"(?<![0-9])((?>[0-9]+))(?>\s*)([A-Za-zµ]+)")]
    private static partial Regex Amount();
}
