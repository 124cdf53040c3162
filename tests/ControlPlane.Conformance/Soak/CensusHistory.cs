namespace ControlPlane.Conformance.Soak;

/// <summary>By how much a measure may exceed its baseline: by the larger of a ratio and an amount.</summary>
/// <param name="NeedsWarmUp">It grows while heaps, pools and caches fill, so a short run cannot judge it.</param>
internal sealed record Tolerance(double Ratio, long Amount, bool NeedsWarmUp)
{
    public static Tolerance None { get; } = new(0, 0, NeedsWarmUp: false);

    public static Tolerance TenthOr(long amount) => new(0.1, amount, NeedsWarmUp: true);
}

/// <param name="Tolerance">Null if it is only printed.</param>
internal sealed record Measure(string Name, Tolerance? Tolerance);

/// <summary>The census of each cycle. It compares the medians of the second and the last quarter of a run.</summary>
internal sealed class CensusHistory
{
    /// <summary>With fewer, there is nothing to compare.</summary>
    public const int CyclesMin = 2;

    /// <summary>A run of this length has three cycles of warm-up before its second quarter.</summary>
    public const int WarmCyclesMin = 12;

    private readonly List<Dictionary<Measure, long>> _cycles = [];

    public int CycleCount => _cycles.Count;

    private IEnumerable<Measure> Measures =>
        _cycles.SelectMany(cycle => cycle.Keys).Distinct().OrderBy(measure => measure.Name, StringComparer.Ordinal);

    public void Add(Dictionary<Measure, long> census) => _cycles.Add(census);

    /// <summary>Returns one line for each measure, with its value after each cycle.</summary>
    public IEnumerable<string> Format() => Measures.Select(measure =>
        $"{measure.Name}{(IsJudged(measure) ? "" : " (not judged)")}: {string.Join(' ', ValuesOf(measure))}");

    /// <summary>Describes each measure that has grown beyond its tolerance. Needs <see cref="CyclesMin"/>.</summary>
    public IEnumerable<string> FindLeaks()
    {
        var quarter = Math.Max(1, CycleCount / 4);
        var half = CycleCount / 2;
        foreach (var measure in Measures.Where(IsJudged))
        {
            var values = ValuesOf(measure);
            var baseline = Median(values[(half - quarter)..half]);
            var last = Median(values[^quarter..]);
            var growthMax = Math.Max(measure.Tolerance!.Ratio * baseline, measure.Tolerance.Amount);
            if (last > baseline + growthMax) yield return $"leak: {measure.Name} grew from {baseline} to {last}";
        }
    }

    private static long Median(long[] values) => values.Order().ElementAt(values.Length / 2);

    private bool IsJudged(Measure measure) =>
        measure.Tolerance is { } tolerance && (!tolerance.NeedsWarmUp || CycleCount >= WarmCyclesMin);

    // A kind without objects has no entry.
    private long[] ValuesOf(Measure measure) => [.. _cycles.Select(cycle => cycle.GetValueOrDefault(measure))];
}
