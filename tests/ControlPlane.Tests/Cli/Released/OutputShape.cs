using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Released;

/// <summary>Reduces a command's result to what a script relies on, whatever the values are.</summary>
internal static partial class OutputShape
{
    /// <summary>
    /// Returns the exit code, and then each JSON field with its type, or else each column with its table and position,
    /// and each label. For other text, it returns the first word.
    /// </summary>
    public static IEnumerable<string> Of(Finished result)
    {
        var lines = result.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        var facts = lines switch
        {
            [] => [],
            ["{" or "[", ..] => FieldsOf(JsonNode.Parse(result.Output), ""),
            [['{', ..], ..] => lines.SelectMany(line => FieldsOf(JsonNode.Parse(line), "")),
            _ => TextShapeOf(lines),
        };
        return facts.Prepend($"exit {result.ExitCode}").Distinct();
    }

    private static List<string> TextShapeOf(string[] lines)
    {
        List<string> facts = [.. ColumnsOf(lines), .. LabelsOf(lines)];

        // A word with a digit may be a time or a count.
        var word = lines[0].Split(' ')[0];
        if (facts.Count == 0 && !word.Any(char.IsAsciiDigit)) facts.Add($"starts with {word}");
        return facts;
    }

    private static IEnumerable<string> ColumnsOf(string[] lines) =>
        from table in lines.Where(line => Header().IsMatch(line)).Index()
        from column in table.Item.Split("  ", StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Index()
        select $"column {table.Index + 1}.{column.Index + 1} {column.Item}";

    private static IEnumerable<string> LabelsOf(string[] lines) =>
        lines.Select(line => Label().Match(line)).Where(match => match.Success).Select(match => $"label {match}");

    // A field that was null is recorded without a type, and matches any.
    private static IEnumerable<string> FieldsOf(JsonNode? node, string path) => node switch
    {
        null => [$"field {path}"],
        JsonObject { Count: > 0 } map => map.SelectMany(pair => FieldsOf(pair.Value, $"{path}.{pair.Key}")),
        JsonObject => [$"field {path}"],
        JsonArray list => list.SelectMany(item => FieldsOf(item, $"{path}[]")).DefaultIfEmpty($"field {path}[]"),
        _ when node.GetValueKind() is JsonValueKind.True or JsonValueKind.False => [$"field {path} boolean"],
        _ => [$"field {path} {node.GetValueKind().ToString().ToLowerInvariant()}"],
    };

    /// <summary>Whether a current fact is a recorded one, or adds a type or members to its field.</summary>
    public static bool Implies(string current, string recorded) => current == recorded
        || (recorded.StartsWith("field ", StringComparison.Ordinal)
            && current.StartsWith(recorded, StringComparison.Ordinal) && current[recorded.Length] is ' ' or '.' or '[');

    [GeneratedRegex("^[A-Z][^a-z:]+$")]
    private static partial Regex Header();

    [GeneratedRegex("^[A-Z][A-Za-z ]{0,20}(?=:( |$))")]
    private static partial Regex Label();
}
