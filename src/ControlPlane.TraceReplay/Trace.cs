using ControlPlane.Placement.Columns;

namespace ControlPlane.TraceReplay;

/// <summary>A node in a cluster trace.</summary>
/// <param name="Model">The GPU model.</param>
internal sealed record TraceNode(string Name, long CpuMilli, long MemoryMib, int GpuCount, string Model);

/// <summary>The requests of a pod in a trace. Pods with the same requests are equal.</summary>
/// <param name="GpuMilli">Thousandths of a GPU: a fraction of one GPU if below 1000, otherwise whole GPUs.</param>
/// <param name="Models">The allowed GPU models, separated by <c>|</c>. Empty allows all.</param>
/// <param name="Team">The team that owns the pod.</param>
internal sealed record TracePod(long CpuMilli, long MemoryMib, long GpuMilli, string Models, string Team);

/// <summary>The interval during which a pod ran.</summary>
/// <param name="Start">The start, in seconds of the trace's clock.</param>
/// <param name="End">The end, which is not before the start.</param>
internal sealed record TraceRun(TracePod Pod, long Start, long End);

/// <summary>A cluster's nodes and pods, in the format of Alibaba's openb trace.</summary>
internal sealed record Trace(IReadOnlyList<TraceNode> Nodes, IReadOnlyList<TracePod> Pods)
{
    // A billion cores and 8 PiB, so that sums over a million nodes fit in 64 bits.
    private const long CpuMilliMax = 1_000_000_000_000;
    private const long MemoryMibMax = 1L << 33;

    /// <summary>The resource that a simulation measures.</summary>
    public string MeasuredResource => Nodes.Any(node => node.GpuCount > 0) ? "GPUs" : "the scarcer of CPU and memory";

    /// <param name="teamColumn">The column that holds a pod's team. Null selects <c>qos</c>, if present.</param>
    /// <exception cref="TraceException">
    /// A file is missing or invalid. The message names the file, line, column and value.
    /// </exception>
    public static Trace Read(string nodesPath, string podsPath, string? teamColumn)
    {
        var teams = new TeamNames();
        return new(
            [.. ReadRows(nodesPath, "sn", "gpu", []).Select(NodeOf)],
            [.. ReadRows(podsPath, "name", "num_gpu", [teamColumn]).Select(line => PodOf(line, teamColumn, teams))]);
    }

    /// <summary>Reads the run intervals of a trace's pods. Pods without a deletion time are skipped.</summary>
    /// <exception cref="TraceException">The times are missing or invalid.</exception>
    public static List<TraceRun> ReadRuns(string podsPath, string? teamColumn)
    {
        var teams = new TeamNames();
        return [.. ReadRows(podsPath, "name", "num_gpu", ["creation_time", "deletion_time", teamColumn])
            .Where(line => line.Optional("deletion_time").Length > 0)
            .Select(line =>
            {
                var start = line.Number("creation_time", 0, long.MaxValue);
                return new TraceRun(
                    PodOf(line, teamColumn, teams), start, line.Number("deletion_time", start, long.MaxValue));
            })];
    }

    private static List<CsvLine> ReadRows(string path, string nameColumn, string gpuColumn, string?[] more)
    {
        var rows = CsvFile.Read(path, [nameColumn, "cpu_milli", "memory_mib", .. more.OfType<string>()]);
        var columns = rows[0].Columns;
        if (!columns.Contains(gpuColumn) && columns.FirstOrDefault(column => column.Key.Contains("gpu")) is { } other)
        {
            throw new TraceException($"{path}: there is a column \"{other.Key}\" but none named \"{gpuColumn}\", so "
                + $"no GPUs would be counted; name the column with their number \"{gpuColumn}\"");
        }

        var isLastTotal = rows.Count > 1 && (IsTotal(rows[^1]) || rows[^1].Text(nameColumn).Length == 0)
            && IsSum("cpu_milli") && IsSum("memory_mib");
        if (isLastTotal) rows.RemoveAt(rows.Count - 1);
        return rows.Find(IsTotal) is not { } total ? rows
            : throw total.Invalid(nameColumn, "looks like a row of totals; remove it or give it another name");

        bool IsTotal(CsvLine row) => CsvFile.ColumnName(row.Text(nameColumn).TrimEnd(':'))
            is "total" or "totals" or "subtotal" or "grand_total" or "sum" or "summe" or "gesamt";

        bool IsSum(string column) => rows[^1].Number(column, 0, long.MaxValue)
            == rows.SkipLast(1).Sum(row => row.Number(column, 0, CpuMilliMax));
    }

    private static TraceNode NodeOf(CsvLine line) => new(
        line.Text("sn") is { Length: > 0 } name ? name : throw line.Invalid("sn", "is not a name"),
        line.Number("cpu_milli", 0, CpuMilliMax),
        line.Number("memory_mib", 0, MemoryMibMax),
        line.Optional("gpu").Length == 0 ? 0 : (int)line.Number("gpu", 0, GpuSet.CountMax),
        line.Optional("model"));

    private static TracePod PodOf(CsvLine line, string? teamColumn, TeamNames teams)
    {
        var gpuCount = line.Optional("num_gpu").Length == 0 ? 0 : line.Number("num_gpu", 0, GpuSet.CountMax);
        var part = gpuCount == 0 || line.Optional("gpu_milli").Length == 0
            ? 1000 : line.Number("gpu_milli", 1, 1000);
        if (gpuCount > 1 && part < 1000)
        {
            throw line.Invalid("gpu_milli", $"is a fraction of one GPU, but num_gpu is {gpuCount}");
        }

        return new(line.Number("cpu_milli", 0, CpuMilliMax), line.Number("memory_mib", 0, MemoryMibMax),
            gpuCount * part, gpuCount == 0 ? "" : line.Optional("gpu_spec"),
            teams.NameOf(line.Text(teamColumn ?? "qos")));
    }
}
