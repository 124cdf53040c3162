using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Tables;

/// <summary>A column of a <c>Table</c> response.</summary>
/// <param name="Priority">0 is always shown. Higher values are shown only with <c>-o wide</c>.</param>
public sealed record TableColumn(string Name, string Type, string Format, int Priority);

/// <summary>
/// The columns of <c>Table</c> responses, from the embedded <c>table-columns.json</c>. Unlisted kinds get Name and Age.
/// </summary>
public static class TableColumns
{
    private static readonly ImmutableArray<TableColumn> NameAndAge =
        [new("Name", "string", "name", 0), new("Age", "string", "", 0)];

    private static readonly FrozenDictionary<string, ImmutableArray<TableColumn>> ByResource = Read();

    /// <summary>Returns a resource's columns in cell order. The first is always the name.</summary>
    public static ImmutableArray<TableColumn> For(ResourceDescriptor resource) =>
        ByResource.TryGetValue($"{resource.Kind.ApiVersion}/{resource.Plural}", out var columns) ? columns : NameAndAge;

    private static FrozenDictionary<string, ImmutableArray<TableColumn>> Read()
    {
        using var rows = JsonDocument.Parse(EmbeddedFacts.Read("table-columns.json"));
        return rows.RootElement.EnumerateObject()
            .ToFrozenDictionary(row => row.Name, row => row.Value.EnumerateArray().Select(Column).ToImmutableArray());
    }

    private static TableColumn Column(JsonElement column) =>
        new(column[0].GetString()!, column[1].GetString()!, column[2].GetString()!, column[3].GetInt32());
}
