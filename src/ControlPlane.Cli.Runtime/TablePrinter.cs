using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Cli.Runtime;

/// <summary>
/// Prints server-side tables like kubectl: uppercase headers, three spaces between columns and no trailing whitespace.
/// Retains column widths, so that later rows align where possible.
/// </summary>
internal sealed class TablePrinter(
    TerminalWriter output, bool isWide = false, bool hasNamespace = false, string namePrefix = "")
{
    private readonly List<int> _widths = [];
    private List<(int Index, string Name)> _columns = [];
    private bool _hasHeaders;

    /// <summary>Longer lines are cut, and end with an ellipsis. Null for no limit.</summary>
    public int? LineLengthMax { get; init; }

    /// <summary>Prints the rows of a Table document, preceded by the headers on the first call.</summary>
    public void Print(JsonObject table)
    {
        // With pagination or a watch, only the first table has column definitions.
        if (table["columnDefinitions"] is JsonArray { Count: > 0 } definitions)
        {
            _columns = [.. definitions.Select((definition, i) => (definition: (JsonObject)definition!, i))
                .Where(pair => isWide || (pair.definition["priority"]?.GetValue<int>() ?? 0) == 0)
                .Select(pair => (pair.i, pair.definition["name"]!.GetValue<string>().ToUpperInvariant()))];
        }

        var rows = (table["rows"] as JsonArray ?? []).OfType<JsonObject>().Select(Cells).ToList();
        if (rows.Count == 0) return;
        if (!_hasHeaders)
        {
            var headings = _columns.Select(column => column.Name);
            rows.Insert(0, [.. hasNamespace ? headings.Prepend("NAMESPACE") : headings]);
            _hasHeaders = true;
        }

        Print(rows);
    }

    /// <summary>Prints client-side rows.</summary>
    public void Print(IReadOnlyList<IReadOnlyList<string>> rows)
    {
        // Escape before measuring, so that the columns align.
        rows = [.. rows.Select(row => row.Select(PrintableText.Escape).ToList())];
        foreach (var row in rows)
        {
            for (var i = 0; i < row.Count; i++)
            {
                if (i == _widths.Count) _widths.Add(0);
                _widths[i] = Math.Max(_widths[i], row[i].Length);
            }
        }

        foreach (var row in rows)
        {
            var line = string.Join(
                "   ", row.Select((cell, i) => i == row.Count - 1 ? cell : cell.PadRight(_widths[i]))).TrimEnd();
            if (LineLengthMax is { } lengthMax && line.Length > lengthMax) line = line[..(lengthMax - 1)] + "…";
            output.WriteLine(line);
        }
    }

    private List<string> Cells(JsonObject row)
    {
        var cells = row["cells"] as JsonArray ?? [];
        var texts = _columns.Select(column => column.Index < cells.Count ? TextOf(cells[column.Index]) : "<none>")
            .ToList();
        if (texts.Count > 0) texts[0] = namePrefix + texts[0];
        if (hasNamespace) texts.Insert(0, row["object"]?["metadata"]?["namespace"]?.GetValue<string>() ?? "");
        return texts;
    }

    private static string TextOf(JsonNode? cell) => cell switch
    {
        null => "<none>",
        JsonValue value when value.GetValueKind() == JsonValueKind.String => value.GetValue<string>(),
        _ => cell.ToJsonString(),
    };
}
