using System.Text.Json.Nodes;

namespace ControlPlane.TraceReplay;

/// <summary>Formats the means of several churn simulations as text and JSON.</summary>
internal sealed class ChurnReport(
    Trace trace, string policy, int loadPercent, IReadOnlyList<int> seeds, IReadOnlyList<ChurnResult> results)
{
    private double Rejected => Math.Round(100 * results.Average(result => result.Rejected), 2);

    private double DecisionsPerSecond => Math.Round(
        results.Sum(result => (double)result.DecisionCount) / results.Sum(result => result.Duration.TotalSeconds));

    public JsonObject ToJson() => new()
    {
        ["nodes"] = trace.Nodes.Count,
        ["pods"] = trace.Pods.Count,
        ["policy"] = policy,
        ["loadPercent"] = loadPercent,
        ["seeds"] = new JsonArray([.. seeds.Select(seed => JsonValue.Create(seed))]),
        ["refusedPercent"] = Rejected,
        ["decisionsPerSecond"] = DecisionsPerSecond,
    };

    public override string ToString() => FormattableString.Invariant($"""
        {trace.Nodes.Count} nodes; churn sampled from {trace.Pods.Count} pods with {seeds.Count} seeds; policy {policy}
        measured: {trace.MeasuredResource}

        offered load            {loadPercent} %
        demand not placed       {Rejected:f2} %
        decisions per second    {DecisionsPerSecond:n0}
        """);
}
