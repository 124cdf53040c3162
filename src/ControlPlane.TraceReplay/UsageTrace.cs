using System.Globalization;

namespace ControlPlane.TraceReplay;

/// <summary>One job's usage every five minutes, where <see cref="Request"/> is 100%.</summary>
internal sealed record UsageTrace(string Path, long[] Cpu, long[] Memory)
{
    public const long Request = 100_000;
    public const int SamplesPerHour = 12;

    private const int PercentMax = 100_000;

    /// <summary>Reads a file, or the files of a directory in the order of their names.</summary>
    /// <exception cref="TraceException">There is no file, one is malformed, or their lengths differ.</exception>
    public static List<UsageTrace> ReadAll(string path)
    {
        // The default options skip hidden files.
        var files = Directory.Exists(path) ? Directory.GetFiles(path, "*", new EnumerationOptions()) : [path];
        var traces = files.Order(StringComparer.Ordinal).Select(Read).ToList();
        if (traces is not [var first, ..]) throw new TraceException($"{path} has no files; add one for each job");
        return traces.Find(trace => trace.Cpu.Length != first.Cpu.Length) is not { } other ? traces
            : throw new TraceException($"{other.Path} has {other.Cpu.Length} samples, and {first.Path} has "
                + $"{first.Cpu.Length}; cut all files to the same period");
    }

    private static UsageTrace Read(string path)
    {
        var cpu = new List<long>();
        var memory = new List<long>();
        foreach (var (index, line) in CsvFile.ReadText(path).Split('\n').Index())
        {
            var cells = line.Split([' ', '\t', '\u00A0', ',', ';', '"', '%'], StringSplitOptions.RemoveEmptyEntries);

            // A spreadsheet's error value, such as #DIV/0!, is no comment. Skipping it would shift all later samples.
            var isError = cells is ["#N/A" or ['#', .., '!' or '?'], _];
            if (!isError && cells is [] or [['#', ..] or ['`', '`', '`', ..], ..]) continue;
            if (Array.ConvertAll(cells, CsvFile.ColumnName) is ["cpu", "mem" or "memory"]) continue;
            if (Array.ConvertAll(cells, Parse) is not [{ } usedCpu, { } usedMemory])
            {
                throw new TraceException($"{path}:{index + 1}: cannot read \"{line[..Math.Min(line.Length, 60)]}\"; "
                    + $"write CPU and memory as two percentages from 0 to {PercentMax}, such as 17.1 9.9");
            }

            cpu.Add(usedCpu);
            memory.Add(usedMemory);
        }

        return cpu.Count >= 2 * SamplesPerHour ? new(path, [.. cpu], [.. memory]) : throw new TraceException(
            $"{path} has {cpu.Count} samples; a replay needs at least {2 * SamplesPerHour}, which is two hours");
    }

    private static long? Parse(string cell) =>
        double.TryParse(cell, NumberStyles.Float, CultureInfo.InvariantCulture, out var percent)
            && percent is >= 0 and <= PercentMax ? (long)Math.Round(percent * Request / 100) : null;
}
