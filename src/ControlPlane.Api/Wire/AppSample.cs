using System.Globalization;

namespace ControlPlane.Api.Wire;

/// <summary>
/// What one node measured of one app in one minute, stored as the line <c>KIND MINUTE VALUE…</c> (ADR 232). A minute
/// can have several lines. Readers skip unknown kinds and further values.
/// </summary>
/// <param name="Minute">The Unix time in minutes.</param>
internal sealed record AppSample(string Kind, long Minute, long[] Values)
{
    /// <summary>The values are requests, errors, the latency histogram's buckets, and abandoned requests.</summary>
    public const string Traffic = "requests";

    /// <summary>What releases up to 0.7 have stored instead, with fewer buckets.</summary>
    public const string CoarseTraffic = "traffic";

    /// <summary>The values are the CPU time in milliseconds and the peak memory in bytes.</summary>
    public const string Usage = "usage";

    /// <summary>Precedes a process's name. The values are the peak and the limit of one container, in bytes.</summary>
    public const string MemoryPrefix = "memory:";

    /// <summary>Precedes a process's name. The values are the second, the exit code, and 1 for an OOM kill.</summary>
    public const string ExitPrefix = "exit:";

    // Keeps the sums of a week from overflowing, whatever a damaged line has.
    private const long ValueMax = 1L << 46;

    public static long MinuteOf(DateTimeOffset time) => time.ToUnixTimeSeconds() / 60;

    /// <returns>Null if the line is malformed.</returns>
    public static AppSample? Parse(string line)
    {
        if (line.Split(' ') is not [var kind, .. { Length: > 0 } fields]) return null;
        var numbers = new long[fields.Length];
        foreach (var (index, text) in fields.Index())
        {
            if (!long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out numbers[index])) return null;
            if (numbers[index] > ValueMax) return null;
        }

        return new(kind, numbers[0], numbers[1..]);
    }

    /// <summary>Leaves out trailing zeros, which are most of a histogram.</summary>
    public string Format()
    {
        var count = Array.FindLastIndex(Values, value => value != 0) + 1;
        return $"{Kind} {string.Join(' ', Values.Take(count).Prepend(Minute))}";
    }
}
