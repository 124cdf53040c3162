using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>Converts a Node object to the scheduler's representation.</summary>
internal static class NodeConverter
{
    public static NodeAttributes FactsOf(Node node)
    {
        var taints = node.Spec.Taints
            .Select(taint =>
                new Placement.Columns.Taint(
                    taint.Key, taint.Value ?? "", EffectOf(taint.Effect) ?? TaintEffect.NoSchedule))
            .ToImmutableArray();
        // A node that is not ready accepts no pods, even before the node controller has tainted it. The NoExecute taint
        // is not sufficient, because pods tolerate it for a while by default.
        if (!node.IsReady && !taints.Any(taint => taint is
            {
                Key: "node.kubernetes.io/not-ready" or "node.kubernetes.io/unreachable",
                Effect: TaintEffect.NoSchedule,
            }))
        {
            taints = taints.Add(new("node.kubernetes.io/not-ready", "", TaintEffect.NoSchedule));
        }

        return new(node.Metadata.Name, node.Metadata.Labels ?? ImmutableDictionary<string, string>.Empty, taints,
            node.Spec.Unschedulable);
    }

    /// <summary>Returns whether a node is not ready, or unreachable.</summary>
    public static bool IsLost(NodeAttributes node) =>
        node.Taints.Any(taint => taint.Key is "node.kubernetes.io/not-ready" or "node.kubernetes.io/unreachable");

    public static List<ResourceAmount> AllocatableOf(Node node, NodeTable table) =>
        [.. PodDemand.Read(node.Status.Allocatable ?? node.Status.Capacity)
            .Select(amount => new ResourceAmount(table.ResourceId(amount.Key), amount.Value))];

    /// <summary>Returns null for an empty effect, which in a toleration matches all effects.</summary>
    public static TaintEffect? EffectOf(string? effect) => effect switch
    {
        "NoSchedule" => TaintEffect.NoSchedule,
        "PreferNoSchedule" => TaintEffect.PreferNoSchedule,
        "NoExecute" => TaintEffect.NoExecute,
        _ => null,
    };
}
