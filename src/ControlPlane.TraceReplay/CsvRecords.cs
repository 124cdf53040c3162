using System.Text;

namespace ControlPlane.TraceReplay;

/// <summary>Splits delimited text into records, with the quoting of RFC 4180.</summary>
internal static class CsvRecords
{
    /// <summary>Returns the records with trimmed cells, and the line on which each starts.</summary>
    /// <param name="text">The input, with LF line endings only.</param>
    /// <returns>The cells are null for a last record with an unclosed quote.</returns>
    public static IEnumerable<(int Line, string[]? Cells)> Split(string text, char delimiter)
    {
        var cells = new List<string>();
        var cell = new StringBuilder();
        var line = 1;
        var start = 1;
        var isQuoted = false;
        var isCellStart = true;
        for (var at = 0; at <= text.Length; at++)
        {
            var next = at < text.Length ? text[at] : '\n';
            if (next == '\n') line++;
            if (isQuoted)
            {
                if (next != '"') cell.Append(next);
                else if (at + 1 < text.Length && text[at + 1] == '"') cell.Append(text[++at]);
                else isQuoted = false;
            }
            else if (next == delimiter || next == '\n')
            {
                cells.Add(cell.ToString().Trim());
                cell.Clear();
                isCellStart = true;
                if (next != '\n') continue;
                yield return (start, [.. cells]);
                cells.Clear();
                start = line;
            }
            else
            {
                if (next == '"' && isCellStart) isQuoted = true;
                else cell.Append(next);
                isCellStart &= char.IsWhiteSpace(next);
            }
        }

        if (isQuoted) yield return (start, null);
    }
}
