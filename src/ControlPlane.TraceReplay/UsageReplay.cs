using System.Text.Json.Nodes;
using ControlPlane.Placement.Prediction;

namespace ControlPlane.TraceReplay;

/// <summary>One hour of one node, for one resource.</summary>
/// <param name="Predicted">The peak that was predicted at the start of the hour, capped at the requests.</param>
internal readonly record struct NodeHour(int Hour, long Requested, long Predicted, long Peak);

/// <summary>The replay of one resource.</summary>
internal sealed record ResourceReplay(string Name, List<NodeHour> Hours)
{
    public double FreedPercent => FreedBy(hour => hour.Predicted);

    /// <summary>What a predictor that knows the future would free.</summary>
    public double IdealPercent => FreedBy(hour => Math.Min(hour.Peak, hour.Requested));

    public double ExceededPercent => 100.0 * Hours.Count(hour => hour.Peak > hour.Predicted) / Hours.Count;

    private double FreedBy(Func<NodeHour, long> kept) =>
        100 - (100.0 * Hours.Sum(kept) / Hours.Sum(hour => hour.Requested));
}

/// <summary>Replays usage traces through the agent's predictor, and formats the result as text and JSON.</summary>
internal sealed record UsageReplay(int JobCount, int JobsPerNode, int SeedCount, ResourceReplay[] Resources)
{
    /// <summary>For each seed, deals the jobs to nodes at random and predicts every hour but the first.</summary>
    public static UsageReplay Run(List<UsageTrace> jobs, int jobsPerNode, IReadOnlyList<int> seeds)
    {
        var nodes = seeds.SelectMany(seed =>
        {
            var shuffled = jobs.ToArray();
            new Random(seed).Shuffle(shuffled);
            return shuffled.Chunk(jobsPerNode);
        }).ToList();
        return new(jobs.Count, jobsPerNode, seeds.Count,
        [
            new("cpu", [.. nodes.SelectMany(node => Replay(Array.ConvertAll(node, job => job.Cpu)))]),
            new("memory", [.. nodes.SelectMany(node => Replay(Array.ConvertAll(node, job => job.Memory)))]),
        ]);
    }

    public JsonObject ToJson()
    {
        var json = new JsonObject { ["jobs"] = JobCount, ["jobsPerNode"] = JobsPerNode };
        foreach (var resource in Resources)
        {
            json[resource.Name] = new JsonObject
            {
                ["freedPercent"] = Math.Round(resource.FreedPercent, 2),
                ["idealPercent"] = Math.Round(resource.IdealPercent, 2),
                ["hoursExceededPercent"] = Math.Round(resource.ExceededPercent, 2),
            };
        }

        return json;
    }

    public override string ToString() => $"""
        {JobCount} jobs, {JobsPerNode} per node, with {SeedCount} seeds; 100 % of a trace counts as its request

                  requests freed   with perfect foresight   hours exceeded
        {string.Join('\n', Resources.Select(RowOf))}
        """;

    private static string RowOf(ResourceReplay one) => FormattableString.Invariant(
        $"{one.Name,-10}{one.FreedPercent,12:f1} %{one.IdealPercent,23:f1} %{one.ExceededPercent,15:f2} %");

    private static IEnumerable<NodeHour> Replay(long[][] jobs)
    {
        const int step = UsageTrace.SamplesPerHour;
        var requested = jobs.Length * UsageTrace.Request;
        for (var now = step; now + step <= jobs[0].Length; now += step)
        {
            var past = Math.Max(0, now - PeakPredictor.WindowPeriods)..now;
            var predicted = PeakPredictor.Predict(jobs.Select(
                job => new PodHistory(UsageTrace.Request, [.. Enumerable.Reverse(job[past])], Lends: true)));
            yield return new(now / step, requested, Math.Min(predicted, requested),
                Enumerable.Range(now, step).Max(time => jobs.Sum(job => job[time])));
        }
    }
}
