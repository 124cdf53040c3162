using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Usage;

/// <summary>A length of the time axis of an app's charts.</summary>
/// <param name="Name">The value in the URL.</param>
/// <param name="RefreshSeconds">A longer period is a longer scan, so it is read less often.</param>
internal sealed record ChartPeriod(string Name, string Label, int Minutes, int StepMinutes, int RefreshSeconds)
{
    public static IReadOnlyList<ChartPeriod> All { get; } =
        [new("", "hour", 60, 1, 10), new("day", "day", 24 * 60, 1, 60), new("week", "week", 7 * 24 * 60, 15, 300)];

    public TimeSpan Length => Saturating.Seconds(Minutes * 60);

    public TimeSpan Step => Saturating.Seconds(StepMinutes * 60);

    public static ChartPeriod Of(string name) => All.FirstOrDefault(one => one.Name == name, All[0]);
}

/// <summary>One step of an app's charts.</summary>
/// <param name="Used">The mean CPU and the peak memory. Null if no pod was measured.</param>
internal sealed record AppPoint(ServiceTraffic Traffic, ComputeAmounts? Used);

/// <summary>The memory of a process's largest pod, and its limit, in bytes for each step.</summary>
internal sealed record ProcessMemory(string Name, List<double?> Peaks, List<double?> Limits);

/// <summary>An app's metrics over one period, added up over all nodes.</summary>
/// <param name="Points">One for each step, from the first with a sample on. Empty without any.</param>
/// <param name="Notices">What is missing, and why.</param>
internal sealed record AppMetrics(
    DateTimeOffset Start, TimeSpan Step, List<AppPoint> Points, ServiceTraffic Total, List<string> Notices)
{
    // A chart of a new app starts with it, but is not stretched further than this.
    private const int PointsMin = 5;

    // More marks than these would be a solid line.
    private const int ExitsMax = 300;

    public List<ProcessMemory> Processes { get; private init; } = [];

    /// <summary>The latest exits, oldest first.</summary>
    public List<(string Process, ChartMark Mark)> Exits { get; private init; } = [];

    public DateTimeOffset End => Start + (Step * Points.Count);

    public static AppMetrics Unavailable(string reason) =>
        new(default, default, [], new ServiceTraffic(0, 0, null, null), [reason]);

    /// <summary>Its memory depends on the period and the nodes, but not on the number of lines.</summary>
    public static async Task<AppMetrics> SumAsync(
        IAsyncEnumerable<HistoryLine> lines, ChartPeriod period, DateTimeOffset end)
    {
        var steps = new StepSums?[period.Minutes / period.StepMinutes];
        var firstMinute = ((AppSample.MinuteOf(end) / period.StepMinutes) + 1 - steps.Length) * period.StepMinutes;
        var total = new StepSums();
        var notices = new List<string>();
        await foreach (var line in lines)
        {
            if (line.Kind is HistoryKind.Gap or HistoryKind.MissingNode) notices.Add(line.Text);
            if (line.Kind != HistoryKind.Output || AppSample.Parse(line.Text) is not { } sample) continue;
            if (sample.Minute < firstMinute || sample.Minute >= firstMinute + period.Minutes) continue;

            var step = steps[(sample.Minute - firstMinute) / period.StepMinutes] ??= new();
            if (sample.Kind == AppSample.Usage) step.AddUsage(sample, line.Node);
            step.AddProcess(sample);
            if (sample.Kind is not (AppSample.Traffic or AppSample.CoarseTraffic)) continue;
            step.AddTraffic(sample);
            total.AddTraffic(sample);
        }

        var first = Array.FindIndex(steps, step => step is not null);
        var skipped = first < 0 ? steps.Length : Math.Min(first, steps.Length - PointsMin);
        var start = DateTimeOffset.FromUnixTimeSeconds(firstMinute * 60) + (skipped * period.Step);
        var shown = steps.Skip(skipped).Select(step => step ?? new StepSums()).ToList();
        var names = shown.SelectMany(step => step.Memory.Keys).Distinct().Order(StringComparer.Ordinal);
        return new(start, period.Step, shown.ConvertAll(step => step.ToPoint()), total.ToPoint().Traffic, notices)
        {
            Processes = [.. names.Select(name => MemoryOf(name, shown))],
            Exits = [.. shown.SelectMany(step => step.Exits).TakeLast(ExitsMax)],
        };
    }

    private static ProcessMemory MemoryOf(string process, List<StepSums> steps)
    {
        var limits = steps.ConvertAll(step => step.Memory.GetValueOrDefault(process).Limit);

        // The samples miss the last seconds before a kill, and all of a run that is killed at once.
        var peaks = steps.Select((step, index) => step.OomKilled.Contains(process)
            && (limits[index] ?? limits.Take(index).LastOrDefault(one => one is not null)) is { } limit
                ? limit : step.Memory.GetValueOrDefault(process).Peak);
        return new(process, [.. peaks], limits);
    }

    private sealed class StepSums
    {
        private readonly long[] _row = new long[ServiceTraffic.RowLength];
        private readonly Dictionary<(long Minute, string? Node), long> _peakBytes = [];
        private double _cpuMilliseconds;

        public Dictionary<string, (double? Peak, double? Limit)> Memory { get; } = [];

        public HashSet<(string Process, ChartMark Mark)> Exits { get; } = [];

        public HashSet<string> OomKilled { get; } = [];

        public void AddProcess(AppSample sample)
        {
            if (NameAfter(AppSample.MemoryPrefix) is { } measured)
            {
                if (ValueAt(0) < Memory.GetValueOrDefault(measured).Peak) return;
                Memory[measured] = (ValueAt(0), ValueAt(1) > 0 ? ValueAt(1) : null);
            }
            else if (NameAfter(AppSample.ExitPrefix) is { } exited && Exits.Count < ExitsMax)
            {
                var time = (sample.Minute * 60) + ValueAt(0);
                if (ValueAt(2) == 1) OomKilled.Add(exited);
                Exits.Add((exited, ChartMark.OfExit(time, exited, ValueAt(1), isOomKill: ValueAt(2) == 1)));
            }

            long ValueAt(int index) => sample.Values.ElementAtOrDefault(index);

            string? NameAfter(string prefix) =>
                sample.Kind.StartsWith(prefix, StringComparison.Ordinal) ? sample.Kind[prefix.Length..] : null;
        }

        public void AddTraffic(AppSample sample)
        {
            var row = sample.Kind == AppSample.Traffic ? sample.Values : ServiceTraffic.FromCoarse(sample.Values);
            foreach (var (index, count) in row.Take(_row.Length).Index()) _row[index] += count;
        }

        // An agent that restarts writes two lines for one minute.
        public void AddUsage(AppSample sample, string? node)
        {
            _cpuMilliseconds += sample.Values.ElementAtOrDefault(0);
            var key = (sample.Minute, node);
            _peakBytes[key] = Math.Max(_peakBytes.GetValueOrDefault(key), sample.Values.ElementAtOrDefault(1));
        }

        public AppPoint ToPoint()
        {
            var traffic = ServiceTraffic.OfRow(_row);
            if (_peakBytes.Count == 0) return new(traffic, null);
            var minutes = _peakBytes.GroupBy(pair => pair.Key.Minute, pair => pair.Value).ToList();
            var cpuMilli = _cpuMilliseconds / (60 * minutes.Count);
            return new(traffic, new ComputeAmounts(cpuMilli, minutes.Max(nodes => nodes.Sum()), 0));
        }
    }
}
