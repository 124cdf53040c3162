using System.Text.Json.Nodes;

namespace ControlPlane.Simulating;

/// <summary>Formats the means of several churn simulations as text and JSON.</summary>
internal sealed class ChurnReport(
    Trace trace, string policy, int loadPercent, IReadOnlyList<int> seeds, IReadOnlyList<ChurnResult> games)
{
    private double Refused => Math.Round(100 * games.Average(game => game.Refused), 2);

    private double DecisionsPerSecond => Math.Round(
        games.Sum(game => (double)game.DecisionCount) / games.Sum(game => game.Duration.TotalSeconds));

    public JsonObject ToJson() => new()
    {
        ["nodes"] = trace.Nodes.Count,
        ["pods"] = trace.Pods.Count,
        ["policy"] = policy,
        ["loadPercent"] = loadPercent,
        ["seeds"] = new JsonArray([.. seeds.Select(seed => JsonValue.Create(seed))]),
        ["refusedPercent"] = Refused,
        ["decisionsPerSecond"] = DecisionsPerSecond,
    };

    public override string ToString() => FormattableString.Invariant($"""
        {trace.Nodes.Count} nodes; churn sampled from {trace.Pods.Count} pods with {seeds.Count} seeds; policy {policy}
        measured: {trace.Counted}

        offered load            {loadPercent} %
        demand not placed       {Refused:f2} %
        decisions per second    {DecisionsPerSecond:n0}
        """);
}
