namespace ControlPlane.TraceReplay;

/// <summary>
/// Reads CSV as exported by spreadsheets, R and pandas. Supports comma, semicolon, tab and pipe delimiters,
/// title rows above the header, comments, empty rows and Markdown fences.
/// </summary>
internal static class CsvFile
{
    private const string Delimiters = ",;\t|";
    private const int TitleRowsMax = 30;

    // The text must fit into one string.
    private const int SizeMaxBytes = 1000 << 20;

    /// <summary>
    /// Reads the rows below the header. Column names are case-insensitive, and spaces match underscores.
    /// </summary>
    /// <param name="required">The required columns.</param>
    /// <exception cref="TraceException">
    /// The file or a column is missing, a row is malformed, or there are no rows.
    /// </exception>
    public static List<CsvLine> Read(string path, params string[] required)
    {
        var text = ReadText(path);
        var (delimiter, headerLine, header) = FindHeader(path, text, required);
        var columns = header.Index().ToLookup(column => ColumnName(column.Item), column => column.Index);
        var lines = new List<CsvLine>();
        foreach (var (line, cells) in CsvRecords.Split(text, delimiter).Where(record => record.Line > headerLine))
        {
            if (cells is null) throw new TraceException($"{path}:{line}: a quote is never closed; close it");
            if (IsEmpty(cells) || cells.SequenceEqual(header)) continue;
            if (cells[0].StartsWith("```", StringComparison.Ordinal) && IsEmpty(cells.Skip(1))) continue;
            if (cells[0].StartsWith('#') && cells.Count(cell => cell.Length > 0) < required.Length) continue;
            if (!IsEmpty(cells.Skip(header.Length)))
            {
                throw new TraceException($"{path}:{line}: the row has {cells.Length} values, the header has "
                    + $"{header.Length}; put values that contain the delimiter in quotes");
            }

            lines.Add(new(path, line, columns, cells, delimiter));
        }

        return lines.Count > 0 ? lines : throw new TraceException($"{path}: there are no rows below the header");
    }

    /// <summary>Reads a text file, and converts its line endings to LF.</summary>
    /// <exception cref="TraceException">The file is missing or compressed.</exception>
    public static string ReadText(string path)
    {
        if (!File.Exists(path)) throw new TraceException($"the file \"{path}\" does not exist");
        var bytes = BoundedInput.ReadBytes(path, SizeMaxBytes);
        if (bytes is [(byte)'P', (byte)'K', 3, 4, ..] or [0x1F, 0x8B, ..])
        {
            throw new TraceException($"{path} is a workbook or a compressed file; export or unpack it as CSV");
        }

        return BoundedInput.Decode(bytes, path).Replace("\r\n", "\n").Replace('\r', '\n').TrimEnd('\u001A');
    }

    /// <summary>Normalizes a column name for comparison.</summary>
    public static string ColumnName(string heading) => string.Join('_', heading.ToLowerInvariant()
        .Split([' ', '\u00A0', '\n', '-', '.', '_'], StringSplitOptions.RemoveEmptyEntries));

    // The header is the first row with the most required columns, under any delimiter.
    private static (char Delimiter, int Line, string[] Cells) FindHeader(string path, string text, string[] required)
    {
        var rows = Delimiters.SelectMany(delimiter => CsvRecords.Split(text, delimiter)
            .Where(record => record.Cells is not null && !IsEmpty(record.Cells)).Take(TitleRowsMax)
            .Select(record => (Delimiter: delimiter, record.Line, Cells: record.Cells!))).ToList();
        if (rows.Count == 0) throw new TraceException($"{path}: the file is empty, or a quote is never closed");
        var best = rows.MinBy(row => (Missing(row.Cells).Count(), row.Line, -row.Cells.Length));
        return Missing(best.Cells).FirstOrDefault() is not { } missing ? best
            : throw new TraceException(
                $"{path}:{best.Line}: there is no column \"{missing}\" (found: {string.Join(", ", best.Cells)})");

        IEnumerable<string> Missing(string[] cells) =>
            required.ExceptBy(cells.Select(ColumnName), ColumnName, StringComparer.Ordinal);
    }

    private static bool IsEmpty(IEnumerable<string> cells) => cells.All(cell => cell.Length == 0);
}
