using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Constraints;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>Converts a pod's node constraints, other than resource requests, to the scheduler's types.</summary>
internal static class PodConstraints
{
    public static PlacementConstraints Of(PodSpec spec) => new()
    {
        NodeSelector = [.. spec.NodeSelector ?? ImmutableDictionary<string, string>.Empty],
        RequiredTerms = spec.Affinity?.NodeAffinity?.RequiredDuringSchedulingIgnoredDuringExecution is { } required
            ? TermsOf(required)
            : [],
        Tolerations = [.. spec.Tolerations.Where(IsKnown).Select(toleration => new Placement.Constraints.Toleration(
            toleration.Key ?? "", toleration.Operator == "Exists", toleration.Value ?? "",
            NodeConverter.EffectOf(toleration.Effect)))],
        SpreadLabels = [.. spec.TopologySpreadConstraints
            .Where(spread => spread.WhenUnsatisfiable == "DoNotSchedule").Select(spread => spread.TopologyKey)],
    };

    /// <summary>Converts the terms of a node selector.</summary>
    public static ImmutableArray<NodeTerm> TermsOf(NodeSelector selector) =>
        [.. selector.NodeSelectorTerms.Select(TermOf)];

    public static NodeTerm TermOf(NodeSelectorTerm term) =>
        new(Requirements(term.MatchExpressions), Requirements(term.MatchFields));

    // An unknown operator or effect tolerates nothing. An object stored under weaker validation can have one.
    private static bool IsKnown(Api.Kinds.Pods.Toleration toleration) =>
        toleration.Operator is null or "" or "Equal" or "Exists"
        && (toleration.Effect is null or "" || NodeConverter.EffectOf(toleration.Effect) is not null);

    private static ImmutableArray<NodeRequirement> Requirements(ImmutableArray<NodeSelectorRequirement> requirements) =>
        [.. requirements.Select(requirement => new NodeRequirement(
            requirement.Key, Enum.Parse<NodeOperator>(requirement.Operator), requirement.Values))];
}
