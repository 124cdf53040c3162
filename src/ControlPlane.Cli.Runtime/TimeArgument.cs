using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Api.Rules;

namespace ControlPlane.Cli.Runtime;

/// <summary>Reads the value of <c>--since</c>, <c>--until</c> and <c>--time</c>. Pure.</summary>
internal static partial class TimeArgument
{
    private const string Ago = " ago";

    /// <summary>
    /// Reads an age, or a time as RFC 3339, psql or PostgreSQL's log write it. A time needs a zone, because the user's
    /// host and the source of the time often have different ones.
    /// </summary>
    /// <param name="keyword">Another value that the caller accepts, for the error.</param>
    /// <exception cref="InputException">It is neither.</exception>
    public static DateTimeOffset Parse(string flag, string text, DateTimeOffset now, string? keyword = null)
    {
        var value = text.Trim();
        var duration = value.EndsWith(Ago, StringComparison.Ordinal) ? value[..^Ago.Length] : value;
        if (Durations.TryParse(duration, out var age)) return now - age;
        if (TimeWithZone().Match(value.ToUpperInvariant()) is { Success: true } match)
        {
            var offset = match.Groups["offset"] is { Success: true } given ? given.Value : "Z";
            var normal = $"{match.Groups["time"].Value}{match.Groups["fraction"].Value}{offset}";
            if (DateTimeOffset.TryParse(normal, CultureInfo.InvariantCulture, out var time)) return time;
        }

        var others = keyword is null ? "" : $"{keyword}, ";
        throw new InputException($"{flag}: \"{text}\" is not an age or a time with a zone; use a value such as "
            + $"{others}10m, 2d, 2030-01-31T14:05Z or '2030-01-31 14:05:30+01'");
    }

    // Digits beyond .NET's resolution of 100 ns are dropped.
    [GeneratedRegex(@"^(?<time>\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d)?)((?<=:\d\d:\d\d)(?<fraction>\.\d{1,7})\d*)?"
        + @" ?(Z|UTC|GMT|(?<offset>[+-]\d\d?(:?\d\d)?))\z")]
    private static partial Regex TimeWithZone();
}
