using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.TraceReplay;

/// <summary>One row of a <see cref="CsvFile"/>.</summary>
/// <param name="Columns">The column indexes by <see cref="CsvFile.ColumnName"/>.</param>
internal sealed partial record CsvLine(
    string Path, int LineNumber, ILookup<string, int> Columns, string[] Cells, char Delimiter)
{
    /// <summary>Returns a cell, or an empty string if the row or file lacks the column.</summary>
    /// <exception cref="TraceException">Two columns have this name.</exception>
    public string Text(string column) => Columns[CsvFile.ColumnName(column)].ToList() switch
    {
        [] => "",
        [var index] => Cells.ElementAtOrDefault(index) ?? "",
        _ => throw new TraceException($"{Path}: two columns are named \"{column}\"; rename or remove one"),
    };

    /// <summary>
    /// Like <see cref="Text"/>, but also returns an empty string for the missing-value markers of R, pandas and SQL.
    /// </summary>
    public string Optional(string column) =>
        Text(column) is var text && text.ToUpperInvariant() is "NA" or "N/A" or "#N/A" or "NAN" or "NULL" ? "" : text;

    /// <summary>Parses an integer. Accepts <c>1.0</c>, <c>1.2E+04</c> and unambiguous thousands separators.</summary>
    /// <exception cref="TraceException">The value is not an integer in the range.</exception>
    public long Number(string column, long min, long max)
    {
        var text = Text(column);
        if (Grouped().Match(text) is { Success: true } grouped)
        {
            // A comma is known to be a thousands separator only in a comma-delimited file.
            var separator = grouped.Groups["separator"].Value;
            if (grouped.Groups["more"].Length == 0 && (separator == "." || (separator == "," && Delimiter != ',')))
            {
                throw Invalid(column, "may have a decimal or a thousands separator; export numbers without separators");
            }

            text = text.Replace(separator, "", StringComparison.Ordinal);
        }

        if (Delimiter != ',') text = text.Replace(',', '.');
        return decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var value)
            && decimal.IsInteger(value) && value >= min && value <= max
            ? (long)value
            : throw Invalid(column, $"is not a whole number from {min} to {max}");
    }

    /// <summary>Creates an error that names the file, line, column and value.</summary>
    /// <param name="problem">The rest of the message, which follows the value.</param>
    public TraceException Invalid(string column, string problem) =>
        new($"{Path}:{LineNumber}: {column}: \"{Text(column)}\" {problem}");

    [GeneratedRegex(@"^[1-9][0-9]{0,2}(?<separator>[.,' \u00A0\u202F])[0-9]{3}(?<more>(\k<separator>[0-9]{3})*)"
        + @"((?!\k<separator>)[.,]0+)?\z")]
    private static partial Regex Grouped();
}
