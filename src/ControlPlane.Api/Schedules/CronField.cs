using System.Globalization;
using System.Numerics;

namespace ControlPlane.Api.Schedules;

/// <summary>One field of a cron expression, as a set of numbers below 64.</summary>
/// <param name="bits">Bit n is set if the field matches n.</param>
/// <param name="isWildcard">Whether the field is a wildcard: <c>*</c>, <c>?</c> or <c>*/1</c>.</param>
internal readonly struct CronField(ulong bits, bool isWildcard)
{
    public static readonly Bounds Minutes = new(0, 59, []);
    public static readonly Bounds Hours = new(0, 23, []);
    public static readonly Bounds DaysOfMonth = new(1, 31, []);
    public static readonly Bounds Months =
        new(1, 12, ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]);
    public static readonly Bounds DaysOfWeek = new(0, 6, ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]);

    /// <param name="Names">The names of the values, starting at <paramref name="Min"/>.</param>
    public sealed record Bounds(int Min, int Max, string[] Names);

    public bool IsWildcard => isWildcard;

    public bool Has(int number) => (bits >> number & 1) != 0;

    /// <summary>Returns the smallest number in the set that is greater than <paramref name="number"/>.</summary>
    public int NextAfter(int number, int otherwise)
    {
        var above = bits >> number >> 1;
        return above == 0 ? otherwise : number + 1 + BitOperations.TrailingZeroCount(above);
    }

    /// <summary>
    /// Parses a comma-separated list of <c>*</c>, <c>n</c> or <c>n-m</c>, each with an optional <c>/step</c>.
    /// </summary>
    /// <exception cref="FormatException">The field is invalid. The message matches Kubernetes'.</exception>
    public static CronField Parse(string text, Bounds bounds)
    {
        ulong bits = 0;
        var isWildcard = false;
        foreach (var item in text.Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            var (itemBits, itemIsEvery) = ParseItem(item, bounds);
            bits |= itemBits;
            isWildcard |= itemIsEvery;
        }

        // Kubernetes accepts a lone comma and never runs the job, which cannot be intended.
        return bits == 0 ? throw new FormatException($"empty list: {text}") : new(bits, isWildcard);
    }

    private static (ulong Bits, bool IsWildcard) ParseItem(string item, Bounds bounds)
    {
        var slashed = item.Split('/');
        var hyphened = slashed[0].Split('-');
        int start, end;
        var isWildcard = hyphened[0] is "*" or "?";
        if (isWildcard)
        {
            start = bounds.Min;
            end = bounds.Max;
        }
        else
        {
            start = ParseNumber(hyphened[0], bounds);
            end = hyphened.Length switch
            {
                1 => start,
                2 => ParseNumber(hyphened[1], bounds),
                _ => throw new FormatException($"too many hyphens: {item}"),
            };
        }

        var step = 1;
        switch (slashed.Length)
        {
            case 1:
                break;
            case 2:
                step = ParseNumber(slashed[1], new(0, int.MaxValue, []));
                // "5/10" means from 5 to the maximum, in steps of 10.
                if (hyphened.Length == 1) end = bounds.Max;
                if (step > 1) isWildcard = false;
                break;
            default:
                throw new FormatException($"too many slashes: {item}");
        }

        if (start < bounds.Min)
        {
            throw new FormatException($"beginning of range ({start}) below minimum ({bounds.Min}): {item}");
        }

        if (end > bounds.Max) throw new FormatException($"end of range ({end}) above maximum ({bounds.Max}): {item}");
        if (start > end) throw new FormatException($"beginning of range ({start}) beyond end of range ({end}): {item}");
        if (step == 0) throw new FormatException($"step of range should be a positive number: {item}");

        ulong bits = 0;
        for (long number = start; number <= end; number += step) bits |= 1UL << (int)number;
        return (bits, isWildcard);
    }

    private static int ParseNumber(string text, Bounds bounds)
    {
        var named = Array.FindIndex(bounds.Names, name => name.Equals(text, StringComparison.OrdinalIgnoreCase));
        if (named >= 0) return bounds.Min + named;
        if (!int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
        {
            throw new FormatException($"failed to parse int from {text}: \"{text}\" is not a number");
        }

        return number < 0 ? throw new FormatException($"negative number ({number}) not allowed: {text}") : number;
    }
}
