using System.Globalization;

namespace ControlPlane.Benchmarks.Tables;

/// <summary>
/// Prints the rows of several runs as a Markdown table, grouped by workload in execution order, with each store's ratio
/// to etcd.
/// </summary>
internal sealed class StoreTable
{
    public const string Reference = "etcd";

    private readonly List<Row> _rows = [];

    public void Add(Row row)
    {
        _rows.Add(row);
        // Show progress during a long run.
        Console.Error.WriteLine(Line(row, null));
    }

    public void Print(TextWriter output)
    {
        output.WriteLine("| work | store | figure | p50 ms | p99 ms | CPU µs an operation | MiB | × etcd |");
        output.WriteLine("|---|---|--:|--:|--:|--:|--:|--:|");
        foreach (var work in _rows.GroupBy(row => row.Work))
        {
            var stores = work.GroupBy(row => row.Store).Select(store => Row.MedianOf([.. store])).ToList();
            var reference = stores.Find(row => row.Store == Reference);
            foreach (var row in stores) output.WriteLine(Line(row, reference));
        }
    }

    private static string Line(Row row, Row? reference)
    {
        var ratio = reference is null || row.Store == Reference ? "" : Format(row.Against(reference));
        return $"| {row.Work} | {row.Store} | {Format(row.Value)} {row.Unit} | {Format(row.P50Milliseconds)} "
            + $"| {Format(row.P99Milliseconds)} | {Format(row.CpuMicroseconds)} | {Format(row.Mebibytes)} | {ratio} |";
    }

    private static string Format(double? value) => value switch
    {
        null => "",
        >= 100 => value.Value.ToString("#,0", CultureInfo.InvariantCulture),
        >= 10 => value.Value.ToString("0.0", CultureInfo.InvariantCulture),
        _ => value.Value.ToString("0.00", CultureInfo.InvariantCulture),
    };
}
