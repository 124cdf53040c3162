using System.Text.Json.Nodes;
using ControlPlane.Controllers.Planning;

namespace ControlPlane.Applying;

/// <summary>The predicted placements of one object's pods.</summary>
/// <param name="StayingCount">The number of existing pods that are kept.</param>
internal sealed record ObjectPlan(ResourceKey Key, int StayingCount, IReadOnlyList<PlannedPod> Pods)
{
    /// <summary>The object, such as <c>deployment.apps/web</c>.</summary>
    public string Label => ObjectLabel.Of(Key.Resource, Key.Name);
}

/// <summary>Formats the output of <c>controlplane plan</c>. Pure.</summary>
internal static class PlanFormatter
{
    private const int NamesMax = 3;

    /// <summary>Returns a heading and the indented placements. The lines are not escaped.</summary>
    public static IEnumerable<string> LinesOf(ObjectPlan plan)
    {
        yield return $"{plan.Label}:";
        if (plan.StayingCount > 0) yield return $"  {Count(plan.StayingCount)} already scheduled";
        if (plan.Pods.Count == 0 && plan.StayingCount == 0) yield return "  no pods";
        foreach (var group in plan.Pods.GroupBy(pod => (pod.NodeName, pod.Reason)))
        {
            var names = group.Select(pod => pod.Pod.Name).ToList();
            var listed = $"{string.Join(", ", names.Take(NamesMax))}{(names.Count > NamesMax ? ", ..." : "")}";
            if (group.Key.NodeName is { } node)
            {
                yield return $"  {Count(names.Count)} would run on {node} ({listed})";
            }
            else
            {
                yield return $"  {Count(names.Count)} would be pending ({listed}):";
                yield return $"    {group.Key.Reason}";
            }

            foreach (var victim in group.SelectMany(pod => pod.Victims))
            {
                yield return $"    after preempting {victim.Namespace}/{victim.Name}";
            }
        }
    }

    public static JsonObject ToJson(IEnumerable<ObjectPlan> plans) => new()
    {
        ["pods"] = new JsonArray([.. plans.SelectMany(plan => plan.Pods.Select(pod => new JsonObject
        {
            ["object"] = plan.Label,
            ["namespace"] = pod.Pod.Namespace,
            ["name"] = pod.Pod.Name,
            ["node"] = pod.NodeName,
            ["stops"] = new JsonArray([.. pod.Victims.Select(victim => $"{victim.Namespace}/{victim.Name}")]),
            ["reason"] = pod.Reason.Length == 0 ? null : pod.Reason,
        }))]),
    };

    private static string Count(int podCount) => podCount == 1 ? "1 pod" : $"{podCount} pods";
}
