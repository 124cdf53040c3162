using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Importing.Sources;

namespace ControlPlane.Importing.Compose;

/// <summary>Parses the notations of a Compose file.</summary>
internal static partial class ComposeValues
{
    /// <summary>Reads a map, or a list of <c>KEY=VALUE</c>. A key without a value has null.</summary>
    public static IEnumerable<(string Key, string? Value, SourceField Field)> Pairs(this SourceField field)
    {
        if (field.IsObject) return field.Members.Select(member => (member.Name, member.Value, member));
        return field.Items.SelectMany(item => item.IsObject ? item.Pairs() : [PairOf(item)]);

        static (string, string?, SourceField) PairOf(SourceField item) =>
            item.Required.Split('=', 2) is [var key, var value] ? (key, value, item) : (item.Required, null, item);
    }

    /// <summary>Reads a size such as <c>1.5g</c>, in which all units are binary.</summary>
    public static decimal? SizeBytes(this SourceField field)
    {
        if (field.Text is not { } text) return null;
        var size = Size().Match(text.Trim().ToLowerInvariant());
        if (!size.Success) throw field.Invalid("must be a size such as 512m or 1.5g");
        var unitBytes = 1L << (10 * " kmgt".IndexOf(size.Groups["unit"].Value));
        return Parse(size.Groups["number"]) * unitBytes;
    }

    /// <summary>Reads a duration such as <c>1m30s</c>, rounded up.</summary>
    public static long? DurationSeconds(this SourceField field)
    {
        if (field.Text is not { } text) return null;
        if (Duration().Match(text.Trim()) is not { Success: true } parts) throw field.Invalid("must be like 1m30s");
        return (long)Math.Ceiling(parts.Groups["number"].Captures.Zip(parts.Groups["unit"].Captures).Sum(part =>
            Parse(part.First)
            * part.Second.Value switch { "h" => 3600, "m" => 60, "ms" => 1e-3m, "us" => 1e-6m, _ => 1 }));
    }

    /// <summary>Reads a list, or splits a string at spaces outside quotes. Like Compose, it runs no shell.</summary>
    public static List<string> CommandWords(this SourceField field) => field.IsList ? field.Texts
        : [.. Word().Matches(field.Text ?? "").Select(word => word.Groups["unclosed"].Success
            ? throw field.Invalid("has a quote that is not closed")
            : string.Concat(word.Groups["part"].Captures.Select(part => part.Value)))];

    private static decimal Parse(Capture number) => decimal.Parse(number.ValueSpan, CultureInfo.InvariantCulture);

    [GeneratedRegex(@"\A(?<number>[0-9]{1,15}(\.[0-9]{1,9})?) ?(?<unit>[kmgt]?)i?b?\z")]
    private static partial Regex Size();

    [GeneratedRegex(@"\A((?<number>[0-9]{1,9}(\.[0-9]{1,9})?)(?<unit>us|ms|[hms]|\z)){1,5}\z")]
    private static partial Regex Duration();

    [GeneratedRegex("""
        (?> (?<part>[^\ \t\r\n'"\\]+) | \\(?<part>.) | '(?<part>[^']*)'
          | "(?>(?<part>[^"\\]+) | \\(?<part>["\\$`]) | (?<part>\\))*")+ | (?<unclosed>['"])
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Word();
}
