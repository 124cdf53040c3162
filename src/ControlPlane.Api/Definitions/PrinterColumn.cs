using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Definitions;

/// <summary>One entry of a definition's <c>additionalPrinterColumns</c>.</summary>
internal sealed record PrinterColumn(TableColumn Column, JsonPath Path)
{
    private static readonly PrinterColumn Age =
        new(new TableColumn("Age", "date", "", 0), JsonPath.TryParse(".metadata.creationTimestamp")!);

    /// <summary>Returns the columns that follow the name. A version that defines none gets the Age column.</summary>
    public static ImmutableArray<PrinterColumn> AllOf(JsonObject version)
    {
        var columns = ImmutableArray.CreateBuilder<PrinterColumn>();
        foreach (var column in version.Items("additionalPrinterColumns"))
        {
            if (JsonPath.TryParse(column.Text("jsonPath")) is not { } path) continue;
            var head = new TableColumn(
                column.Text("name"), column.Text("type"), column.Text("format"), (int)(column.Number("priority") ?? 0));
            columns.Add(new(head, path));
        }

        return columns.Count == 0 ? [Age] : columns.ToImmutable();
    }

    /// <summary>
    /// Returns the cell for an object. The cell is empty if the value is missing or has the wrong type.
    /// </summary>
    public TableCell CellOf(JsonObject document, DateTimeOffset now)
    {
        var found = Path.Find(document);
        if (found.Count == 0) return default;
        var kind = found[0].GetValueKind();
        return Column.Type switch
        {
            "string" => string.Join(' ', found.Select(Text)),
            "date" => Timestamps.TryParse(Text(found[0]), out var time) ? HumanDuration.Format(now - time) : default,
            "boolean" when kind is JsonValueKind.True or JsonValueKind.False => kind == JsonValueKind.True,
            "integer" when JsonNumbers.TryRead(found[0], out var number) => number,
            "number" when kind == JsonValueKind.Number => Text(found[0]),
            _ => default(TableCell),
        };
    }

    private static string Text(JsonNode value) =>
        value.GetValueKind() == JsonValueKind.String ? value.GetValue<string>() : Fields.Show(value);
}
