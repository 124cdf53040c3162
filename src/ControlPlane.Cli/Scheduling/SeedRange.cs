using System.Collections.Immutable;
using System.Globalization;

namespace ControlPlane.Cli.Scheduling;

/// <summary>Parses the <c>--seeds</c> option.</summary>
internal static class SeedRange
{
    private const int CountMax = 10_000;

    /// <summary>Parses <c>42</c> or <c>42-51</c>.</summary>
    /// <exception cref="InputException">The value has neither form.</exception>
    public static ImmutableArray<int> Parse(string text)
    {
        var ends = text.Split('-');
        if (ends.Length <= 2 && int.TryParse(ends[0], NumberStyles.None, CultureInfo.InvariantCulture, out var first)
            && int.TryParse(ends[^1], NumberStyles.None, CultureInfo.InvariantCulture, out var last)
            && last >= first && last - first < CountMax)
        {
            return [.. Enumerable.Range(first, last - first + 1)];
        }

        throw new InputException($"--seeds: \"{text}\" is not a number or a range of at most {CountMax} numbers, "
            + "such as 42-51");
    }
}
