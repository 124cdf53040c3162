using System.Globalization;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Api.Rules;

/// <summary>Formats and parses durations for users.</summary>
internal static class Durations
{
    public const string Invalid = "not a duration; use a value such as 30s, 5m or 1h30m";

    /// <summary>
    /// Formats a duration, to a tenth of a second if it is short: <c>0.8 s</c>, <c>42 s</c>, <c>3 min 5 s</c>.
    /// </summary>
    public static string Exact(TimeSpan time)
    {
        if (time < TimeSpan.Zero) time = TimeSpan.Zero;
        if (time.TotalSeconds < 10) return string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.#} s");
        return time.TotalSeconds < 60
            ? $"{time.TotalSeconds:F0} s" : $"{(long)time.TotalMinutes} min {(long)time.TotalSeconds % 60} s";
    }

    /// <summary>Formats an age as in tables. A negative one, from a client's slow clock, is <c>0s</c>.</summary>
    public static string Age(TimeSpan time) => HumanDuration.Format(time < TimeSpan.Zero ? TimeSpan.Zero : time);

    /// <summary>Parses a duration from zero to 100 years, such as <c>90s</c>, <c>1h30m</c> or <c>2d</c>.</summary>
    public static bool TryParse(string text, out TimeSpan duration) =>
        GoDuration.TryParse(text, out duration, allowsDays: true)
        && duration >= TimeSpan.Zero && duration <= GoDuration.PracticalMax;
}
