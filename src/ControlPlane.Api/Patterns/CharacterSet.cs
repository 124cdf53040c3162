using System.Collections.Frozen;
using System.Globalization;
using System.Text.Json;
using ControlPlane.Api.Facts;

namespace ControlPlane.Api.Patterns;

/// <summary>A set of code points: ranges and Unicode general categories. Immutable.</summary>
internal sealed class CharacterSet
{
    public const int CodePointMax = 0x10FFFF;

    // In the order of UnicodeCategory.
    private static readonly string[] Categories =
        "Lu Ll Lt Lm Lo Mn Mc Me Nd Nl No Zs Zl Zp Cc Cf Cs Co Pc Pd Ps Pe Pi Pf Po Sm Sc Sk So".Split(' ');

    // Each string holds pairs of first and last characters.
    private static readonly FrozenDictionary<string, CharacterSet> Ascii = new Dictionary<string, string>
    {
        ["alnum"] = "09AZaz",
        ["alpha"] = "AZaz",
        ["ascii"] = "\0\u007f",
        ["blank"] = "\t\t  ",
        ["cntrl"] = "\0\u001f\u007f\u007f",
        ["digit"] = "09",
        ["graph"] = "!~",
        ["lower"] = "az",
        ["print"] = " ~",
        ["punct"] = "!/:@[`{~",
        ["space"] = "\t\r  ",
        ["upper"] = "AZ",
        ["word"] = "09AZ__az",
        ["xdigit"] = "09AFaf",
    }.ToFrozenDictionary(entry => entry.Key, entry => FromPairs(entry.Value.Select(letter => (int)letter)));

    // The Script property of the Unicode Character Database 14, as pairs of first and last code point.
    private static readonly Lazy<FrozenDictionary<string, CharacterSet>> Scripts = new(() =>
        JsonElement.Parse(EmbeddedFacts.Read("unicode-scripts.json")).EnumerateObject().ToFrozenDictionary(
            script => script.Name, script => FromPairs(script.Value.EnumerateArray().Select(one => one.GetInt32()))));

    private static readonly FrozenDictionary<string, CharacterSet> ByCategory = Categories
        .Concat(Categories.Select(name => name[..1])).Distinct().ToFrozenDictionary(name => name, name =>
            new CharacterSet([], Categories.Index().Where(one => one.Item.StartsWith(name, StringComparison.Ordinal))
                .Sum(one => 1 << one.Index)));

    private readonly (int First, int Last)[] _ranges;
    private readonly int _categoryMask;

    private CharacterSet((int First, int Last)[] ranges, int categoryMask)
    {
        _ranges = ranges;
        _categoryMask = categoryMask;
    }

    public static CharacterSet Any { get; } = Of([(0, CodePointMax)]);

    /// <summary>The class <c>\s</c>, which unlike <c>[:space:]</c> excludes the vertical tab.</summary>
    public static CharacterSet Whitespace { get; } = Of([('\t', '\n'), ('\f', '\r'), (' ', ' ')]);

    /// <param name="ranges">Inclusive ranges, in any order.</param>
    public static CharacterSet Of(IEnumerable<(int First, int Last)> ranges)
    {
        var merged = new List<(int First, int Last)>();
        foreach (var range in ranges.Order())
        {
            if (merged.Count == 0 || range.First > merged[^1].Last + 1) merged.Add(range);
            else merged[^1] = (merged[^1].First, Math.Max(merged[^1].Last, range.Last));
        }

        return new([.. merged], 0);
    }

    /// <summary>Returns a POSIX class such as <c>alpha</c>, or null.</summary>
    public static CharacterSet? Posix(string name) => Ascii.GetValueOrDefault(name);

    /// <summary>Returns a general category such as <c>Lu</c> or a script such as <c>Greek</c>, or null.</summary>
    public static CharacterSet? Unicode(string name) =>
        name == "Any" ? Any : ByCategory.GetValueOrDefault(name) ?? Scripts.Value.GetValueOrDefault(name);

    public bool Contains(int codePoint)
    {
        if (_categoryMask != 0) return ((_categoryMask >> (int)CharUnicodeInfo.GetUnicodeCategory(codePoint)) & 1) != 0;
        var low = 0;
        var high = _ranges.Length - 1;
        while (low <= high)
        {
            var middle = (low + high) >>> 1;
            if (codePoint < _ranges[middle].First) high = middle - 1;
            else if (codePoint > _ranges[middle].Last) low = middle + 1;
            else return true;
        }

        return false;
    }

    private static CharacterSet FromPairs(IEnumerable<int> bounds) =>
        Of(bounds.Chunk(2).Select(pair => (pair[0], pair[1])));
}
