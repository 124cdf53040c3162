using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Usage;

/// <summary>The history of one resource.</summary>
/// <param name="Recent">The mean of each quarter hour of two days.</param>
/// <param name="Daily">The hours of each stored day, up to today.</param>
internal sealed record ResourceHistory(ChartData Recent, ChartData Daily);

/// <summary>Turns the queues' stored usage into stacked charts, once for many renderings. Not thread-safe.</summary>
internal sealed class ShareHistory(IReadOnlyList<QueueUsage> usages, DateTimeOffset now)
{
    private const int Step = QueueUsage.IntervalSeconds, DaySeconds = 86_400, DaysMin = 7;

    // There are no more colors.
    private const int SeriesMax = 8;

    // Each queue is written every five minutes, so a later interval could lack some of them.
    private const int WriteDelaySeconds = 330;

    private (List<ResourceHistory> Resources, ChartData Preemptions)? _charts;

    /// <param name="colorOf">Returns the CSS variable of a queue, or "".</param>
    public (List<ResourceHistory> Resources, ChartData Preemptions) ChartsFor(
        ClusterSnapshot cluster, Func<string, string> colorOf)
    {
        if (_charts is { } known) return known;
        var parents = QueueRow.TreeOf(cluster).ToDictionary(queue => queue.Name, queue => queue.Spec.Parent);
        List<ResourceHistory> resources =
        [
            Of("GPUs", "", "GPU-hours", one => one.GpuMilliSeconds / 1e3, day => day.GpuMilliSeconds / 1e3),
            Of("CPUs", "", "CPU-hours", one => one.CpuMilliSeconds / 1e3, day => day.CpuMilliSeconds / 1e3),
            Of("Memory", "Gi", "GiB-hours", one => one.MemoryMiBSeconds / 1024d, day => day.MemoryMiBSeconds / 1024d),
        ];
        resources.RemoveAll(one => one.Daily.Series.Count + one.Recent.Series.Count == 0);
        _charts = (resources, Recent("Preempted pods", "", one => one.PreemptedPods, colorOf));
        return _charts.Value;

        ResourceHistory Of(string title, string unit, string hours, Func<QueueUsageInterval, double> ofInterval,
            Func<QueueOwnUsage, double> ofDay)
        {
            var recent = Recent(title, unit, interval => ofInterval(interval) / Step, colorOf);
            return new(recent, Daily($"{hours} per day", day => ofDay(day) / 3600, parents, colorOf));
        }
    }

    private ChartData Recent(
        string title, string unit, Func<QueueUsageInterval, double> valueOf, Func<string, string> colorOf)
    {
        var first = (now.ToUnixTimeSeconds() / Step) - QueueUsage.IntervalsMax + 1;
        var last = ((now.ToUnixTimeSeconds() - WriteDelaySeconds) / Step) - 1;
        var cells = usages.SelectMany(usage => usage.Intervals ?? [], (usage, one) =>
            new Cell(usage.Metadata.Name, one.Start.GetValueOrDefault().ToUnixTimeSeconds() / Step, valueOf(one)));
        return Stack(title, [.. cells], first, last, Step, colorOf) with { Unit = unit };
    }

    private ChartData Daily(string title, Func<QueueOwnUsage, double> valueOf, Dictionary<string, string?> parents,
        Func<string, string> colorOf)
    {
        var cells = new List<Cell>();
        var inclusive = usages.SelectMany(
            usage => usage.Days.Where(day => day.Own is null), (usage, day) => (usage.Metadata.Name, day.Date))
            .ToHashSet();
        foreach (var usage in usages)
        {
            foreach (var day in usage.Days)
            {
                if (UsagePeriod.DayOf(day.Date) is not { } date) continue;
                var number = date.DayNumber - DateOnly.FromDateTime(DateTime.UnixEpoch).DayNumber;
                cells.Add(new(usage.Metadata.Name, number, valueOf(day.Own ?? TotalOf(day))));

                // A day without its own part includes the children, which have their own series. The tree of that day
                // is not known, so today's is assumed.
                if (parents.GetValueOrDefault(usage.Metadata.Name) is not { Length: > 0 } parent) continue;
                if (inclusive.Contains((parent, day.Date))) cells.Add(new(parent, number, -valueOf(TotalOf(day))));
            }
        }

        var today = now.ToUnixTimeSeconds() / DaySeconds;
        var oldest = cells.Select(cell => cell.Number).Append(today - DaysMin + 1).Min();
        return Stack(title, cells, Math.Max(oldest, today - QueueUsage.DaysMax + 1), today, DaySeconds, colorOf);
    }

    private static QueueOwnUsage TotalOf(QueueUsageDay day) => new()
    {
        CpuMilliSeconds = day.CpuMilliSeconds,
        MemoryMiBSeconds = day.MemoryMiBSeconds,
        GpuMilliSeconds = day.GpuMilliSeconds,
    };

    // A step for which no queue has a record is a gap.
    private static ChartData Stack(
        string title, List<Cell> cells, long first, long last, int stepSeconds, Func<string, string> colorOf)
    {
        var numbers = Enumerable.Range(0, (int)(last - first + 1)).Select(index => first + index).ToList();
        var recorded = cells.Select(cell => cell.Number).ToHashSet();
        var series = cells.GroupBy(cell => cell.Queue).Select(SeriesOf).Where(one => one.Values.Sum() > 0)
            .OrderByDescending(one => one.Values.Sum()).ToList();
        var shown = series.Take(SeriesMax).OrderBy(one => one.Label, StringComparer.Ordinal).ToList();
        if (series.Skip(SeriesMax).ToList() is [_, ..] rest)
        {
            var sums = numbers.Select((number, index) => ValueAt(number, rest.Sum(one => one.Values[index] ?? 0)));
            shown.Add(new("other queues", "closed", [.. sums]));
        }

        var times = numbers.ConvertAll(number => number * stepSeconds);
        return new(title, "", times, shown) { StepSeconds = stepSeconds, IsStacked = true };

        ChartSeries SeriesOf(IGrouping<string, Cell> queue)
        {
            var values = queue.ToLookup(cell => cell.Number, cell => cell.Value);
            var color = colorOf(queue.Key) is { Length: > 0 } own ? own : "closed";
            return new(queue.Key, color, numbers.ConvertAll(number => ValueAt(number, values[number].Sum())));
        }

        double? ValueAt(long number, double sum) => recorded.Contains(number) ? Math.Round(Math.Max(0, sum), 2) : null;
    }

    /// <param name="Number">The steps since the Unix epoch.</param>
    private readonly record struct Cell(string Queue, long Number, double Value);
}
