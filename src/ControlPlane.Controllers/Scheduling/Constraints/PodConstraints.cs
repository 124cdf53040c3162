using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduler.Constraints;

namespace ControlPlane.Controllers.Scheduling.Constraints;

/// <summary>Converts a pod's node constraints, other than resource requests, to the scheduler's types.</summary>
internal static class PodConstraints
{
    public static PlacementConstraints Of(PodSpec spec) => new()
    {
        NodeSelector = [.. spec.NodeSelector ?? ImmutableDictionary<string, string>.Empty],
        RequiredTerms = spec.Affinity?.NodeAffinity?.RequiredDuringSchedulingIgnoredDuringExecution is { } required
            ? TermsOf(required)
            : [],
        Tolerations = [.. spec.Tolerations.Select(toleration => new ControlPlane.Scheduler.Constraints.Toleration(
            toleration.Key ?? "", toleration.Operator == "Exists", toleration.Value
                ?? "", NodeConverter.EffectOf(toleration.Effect)))],
        SpreadLabels = [.. spec.TopologySpreadConstraints
            .Where(spread => spread.WhenUnsatisfiable == "DoNotSchedule").Select(spread => spread.TopologyKey)],
    };

    /// <summary>Converts the terms of a node selector.</summary>
    public static ImmutableArray<NodeTerm> TermsOf(NodeSelector selector) =>
        [.. selector.NodeSelectorTerms.Select(TermOf)];

    public static NodeTerm TermOf(NodeSelectorTerm term) =>
        new(Requirements(term.MatchExpressions), Requirements(term.MatchFields));

    private static ImmutableArray<NodeRequirement> Requirements(ImmutableArray<NodeSelectorRequirement> requirements) =>
        [.. requirements.Select(requirement => new NodeRequirement(
            requirement.Key, Enum.Parse<NodeOperator>(requirement.Operator), requirement.Values))];
}
