using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Tables;

namespace ControlPlane.Dashboard.Objects;

/// <summary>The table of one kind, with the columns of <c>kubectl get -o wide</c>.</summary>
/// <remarks>Cells require parsing a document, so an instance caches those that it sorts or searches by.</remarks>
public sealed partial class KindListing(ResourceDescriptor kind)
{
    /// <summary>In longer lists, a search matches only names and namespaces.</summary>
    public const int CellSearchMax = 2_000;

    private readonly ConditionalWeakTable<ResourceObject, string[]> _cells = [];
    private readonly ConditionalWeakTable<ResourceObject, string> _sortKeys = [];

    public ResourceDescriptor Kind => kind;

    public ImmutableArray<TableColumn> Columns { get; } = KindTable.ColumnsOf(kind);

    public static string[] CellsOf(ResourceObject item, DateTimeOffset now) =>
    [
        .. KindTable.RulesOf(item.Resource).Cells(item.ToDocument(), now).Select(cell =>
            cell.Text ?? cell.Number?.ToString(CultureInfo.InvariantCulture)
                ?? cell.Flag switch { true => "true", false => "false", null => "" }),
    ];

    public static DateTimeOffset CreationOf(ResourceObject item)
    {
        var metadata = JsonSearch.Find(item.Content.Span, "metadata"u8);
        var created = JsonSearch.TextOf(JsonSearch.Find(metadata, "creationTimestamp"u8));
        return Timestamps.TryParse(created, out var time) ? time : default;
    }

    /// <summary>Returns a string whose ordinal order is the natural order of numbers, durations and sizes.</summary>
    public static string SortKeyOf(string cell)
    {
        if (Duration().Match(cell) is { Success: true } match)
        {
            cell = match.Groups[1].Captures.Sum(part => SecondsOf(part.Value)).ToString(CultureInfo.InvariantCulture);
        }
        else if (cell.EndsWith('i') && Quantity.TryParse(cell, out var size))
        {
            cell = size.Value.ToString(CultureInfo.InvariantCulture);
        }

        // Gives all numbers the same count of decimal places.
        if (double.TryParse(cell.TrimEnd('%'), CultureInfo.InvariantCulture, out var number)) cell = $"{number:F6}";
        return Digits().Replace(cell, digits => digits.Value.PadLeft(20, '0'));
    }

    /// <param name="sort">A column's name, after <c>-</c> if descending. An instance supports only one column.</param>
    /// <param name="matches">Selects a row by its strings, or null to select all.</param>
    public List<ResourceObject> Arrange(
        IReadOnlyList<ResourceObject> items, string sort, Func<string?[], bool>? matches, DateTimeOffset now)
    {
        var rows = matches is null ? items : items.Where(item => matches(items.Count > CellSearchMax
            ? [item.Name, item.Namespace] : [item.Name, item.Namespace, .. _cells.GetValue(item, Cells)]));
        var name = sort.TrimStart('-');
        var column = Columns.Select(one => one.Name).ToList().IndexOf(name);
        Func<ResourceObject, string?> keyOf = name switch
        {
            "Name" => item => item.Name,
            "Age" => item => _sortKeys.GetValue(item, one => $"{long.MaxValue - CreationOf(one).Ticks}"),
            _ when column >= 0 =>
                item => _sortKeys.GetValue(item, one => SortKeyOf(Cells(one).ElementAtOrDefault(column) ?? "")),
            _ => item => item.Namespace,
        };
        var sorted = sort.StartsWith('-')
            ? rows.OrderByDescending(keyOf, StringComparer.Ordinal) : rows.OrderBy(keyOf, StringComparer.Ordinal);
        return [.. sorted.ThenBy(item => item.Name, StringComparer.Ordinal)
            .ThenBy(item => item.Namespace, StringComparer.Ordinal)];

        string[] Cells(ResourceObject item) => CellsOf(item, now);
    }

    private static long SecondsOf(string part) => long.Parse(part[..^1], CultureInfo.InvariantCulture)
        * part[^1] switch { 'y' => 365 * 86_400, 'd' => 86_400, 'h' => 3_600, 'm' => 60, _ => 1 };

    [GeneratedRegex("^([0-9]{1,9}[ydhms]){1,3}$")]
    private static partial Regex Duration();

    [GeneratedRegex("[0-9]+")]
    private static partial Regex Digits();
}
