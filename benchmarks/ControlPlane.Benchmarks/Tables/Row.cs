using ControlPlane.Benchmarks.Members;

namespace ControlPlane.Benchmarks.Tables;

/// <summary>One measurement of one store.</summary>
/// <param name="Work">The workload. Rows with the same workload are compared.</param>
/// <param name="Store">The store that was measured.</param>
/// <param name="Value">The value that is compared.</param>
/// <param name="Unit">
/// The unit of <paramref name="Value"/>. Higher is better for "/s", and lower is better otherwise.
/// </param>
internal sealed record Row(string Work, string Store, double Value, string Unit, double? P50Milliseconds = null,
    double? P99Milliseconds = null, double? CpuMicroseconds = null, double? Mebibytes = null)
{
    public static Row Of(string work, string store, Measured measured) => new(
        work, store, measured.Load.PerSecond, "/s", measured.Load.P50Milliseconds,
            measured.Load.P99Milliseconds, measured.CpuMicroseconds, measured.ResidentMebibytes);

    /// <summary>Creates a row for a fixed-rate load, which is compared by CPU cost.</summary>
    public static Row OfCost(string work, string store, Measured measured) => new(
        work, store, measured.CpuMicroseconds, "µs CPU", measured.Load.P50Milliseconds,
            measured.Load.P99Milliseconds, measured.CpuMicroseconds, measured.ResidentMebibytes);

    /// <summary>Returns the per-column medians of several runs of the same workload and store.</summary>
    public static Row MedianOf(IReadOnlyList<Row> rows) => rows[0] with
    {
        Value = Median(rows.Select(row => (double?)row.Value))!.Value,
        P50Milliseconds = Median(rows.Select(row => row.P50Milliseconds)),
        P99Milliseconds = Median(rows.Select(row => row.P99Milliseconds)),
        CpuMicroseconds = Median(rows.Select(row => row.CpuMicroseconds)),
        Mebibytes = Median(rows.Select(row => row.Mebibytes)),
    };

    /// <summary>Returns the factor by which this row is better than <paramref name="other"/>.</summary>
    public double Against(Row other) => Unit == "/s" ? Value / other.Value : other.Value / Value;

    private static double? Median(IEnumerable<double?> values)
    {
        var known = values.OfType<double>().Order().ToList();
        return known.Count == 0 ? null : (known[(known.Count - 1) / 2] + known[known.Count / 2]) / 2;
    }
}
