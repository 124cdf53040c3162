using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Planning;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Tooling.Applying;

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

    public static string Of(IEnumerable<ObjectPlan> plans)
    {
        var text = new StringBuilder();
        foreach (var plan in plans)
        {
            text.Append(plan.Label).AppendLine(":");
            if (plan.StayingCount > 0) text.AppendLine($"  {Count(plan.StayingCount)} already scheduled");
            if (plan.Pods.Count == 0 && plan.StayingCount == 0) text.AppendLine("  no pods");
            foreach (var group in plan.Pods.GroupBy(pod => (pod.NodeName, pod.Reason)))
            {
                var names = group.Select(pod => pod.Pod.Name).ToList();
                var listed = $"{string.Join(", ", names.Take(NamesMax))}{(names.Count > NamesMax ? ", ..." : "")}";
                text.AppendLine(group.Key.NodeName is { } node
                    ? $"  {Count(names.Count)} would run on {node} ({listed})"
                    : $"  {Count(names.Count)} would be pending ({listed}):");
                if (group.Key.NodeName is null) text.Append("    ").AppendLine(PrintableText.Of(group.Key.Reason));
                foreach (var victim in group.SelectMany(pod => pod.Victims))
                {
                    text.AppendLine($"    after preempting {victim.Namespace}/{victim.Name}");
                }
            }
        }

        return text.ToString();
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
