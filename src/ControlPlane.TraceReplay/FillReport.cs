using System.Text.Json.Nodes;

namespace ControlPlane.TraceReplay;

/// <summary>Formats the means of several fill simulations as text and JSON.</summary>
internal sealed class FillReport(
    Trace trace, string policy, IReadOnlyList<int> seeds, IReadOnlyList<FillResult> results)
{
    private double At100 => Percent(results.Average(result => result.At100));

    private double At130 => Percent(results.Average(result => result.At130));

    private double Fragmentation => Percent(results.Average(result => result.Fragmentation));

    private int OvertakenMax => results.Max(result => result.OvertakenMax);

    private double DecisionsPerSecond => Math.Round(
        results.Sum(result => (double)result.DecisionCount) / results.Sum(result => result.Duration.TotalSeconds));

    private IEnumerable<KeyValuePair<string, double>> Granted => results
        .SelectMany(result => result.Granted).GroupBy(team => team.Key, team => team.Value)
        .OrderBy(team => team.Key, StringComparer.Ordinal)
        .Select(team => KeyValuePair.Create(team.Key.Length == 0 ? "(none)" : team.Key, Percent(team.Average())));

    /// <summary>
    /// Jain's fairness index of the granted fractions: 1 if all teams got the same fraction of their demand, and 1 ÷
    /// teams if one team got everything.
    /// </summary>
    private double Fairness
    {
        get
        {
            double[] granted = [.. Granted.Select(team => team.Value)];
            var squares = granted.Sum(part => part * part);
            return squares == 0 ? 1 : Math.Round(Math.Pow(granted.Sum(), 2) / (granted.Length * squares), 4);
        }
    }

    public JsonObject ToJson() => new()
    {
        ["nodes"] = trace.Nodes.Count,
        ["pods"] = trace.Pods.Count,
        ["policy"] = policy,
        ["seeds"] = new JsonArray([.. seeds.Select(seed => JsonValue.Create(seed))]),
        ["allocationPercent"] = new JsonObject { ["at100"] = At100, ["at130"] = At130 },
        ["fragmentationPercent"] = Fragmentation,
        ["fairness"] = new JsonObject
        {
            ["index"] = Fairness,
            ["grantedPercent"] = new JsonObject(
                Granted.Select(team => KeyValuePair.Create(team.Key, (JsonNode?)team.Value))),
        },
        ["overtakenMax"] = OvertakenMax,
        ["decisionsPerSecond"] = DecisionsPerSecond,
    };

    public override string ToString()
    {
        var granted = string.Join(
            ", ", Granted.Select(team => FormattableString.Invariant($"{team.Key} {team.Value} %")));
        // A quoted CSV field can have line breaks.
        granted = granted.ReplaceLineEndings(" ");
        return FormattableString.Invariant($"""
            {trace.Nodes.Count} nodes, {trace.Pods.Count} pods, {seeds.Count} seeds; policy {policy}
            measured: {trace.MeasuredResource}

            allocated at 100 % demand   {At100:f2} %
            allocated at 130 % demand   {At130:f2} %
            fragmentation               {Fragmentation:f2} %
            demand placed               {granted} (fairness {Fairness})
            overtaken by at most        {OvertakenMax:n0} pods
            decisions per second        {DecisionsPerSecond:n0}
            """);
    }

    private static double Percent(double part) => Math.Round(100 * part, 2);
}
