using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Constraints;

/// <summary>A pod's demands on a node, besides resources.</summary>
public sealed record PlacementConstraints
{
    public static readonly PlacementConstraints None = new();

    /// <summary>Labels the node must have with these values.</summary>
    public ImmutableArray<KeyValuePair<string, string>> NodeSelector { get; init; } = [];

    /// <summary>Required node affinity: at least one must hold. Empty: no requirement.</summary>
    public ImmutableArray<NodeTerm> RequiredTerms { get; init; } = [];

    public ImmutableArray<Toleration> Tolerations { get; init; } = [];

    /// <summary>Where the pod's data lies: every one must hold.</summary>
    public ImmutableArray<DataPlace> Data { get; init; } = [];

    /// <summary>The node that the pod goes to as long as that has room for it. Null: none is named.</summary>
    public string? NominatedNode { get; init; }

    /// <summary>Why the pod can go nowhere, whatever nodes there are. Null: it can.</summary>
    public string? Obstacle { get; init; }

    /// <summary>Labels by which the pod is spread: a node without one of them is in no domain.</summary>
    public ImmutableArray<string> SpreadLabels { get; init; } = [];

    /// <summary>Whether the required affinity selects nodes by name.</summary>
    public bool IsPinned => !RequiredTerms.IsEmpty
        && RequiredTerms.All(term => term.Fields.Any(requirement => requirement.Operator == NodeOperator.In));

    /// <summary>Null when the node is eligible, else why not, in Kubernetes' words.</summary>
    public string? Refusal(NodeFacts node)
    {
        if (Obstacle is not null) return Obstacle;
        if (node.IsUnschedulable && !Tolerates(
            new Taint("node.kubernetes.io/unschedulable", "", TaintEffect.NoSchedule)))
        {
            return "node(s) were unschedulable";
        }

        if (!IsSelected(node)) return "node(s) didn't match Pod's node affinity/selector";
        foreach (var place in Data)
        {
            if (!place.Nodes.Any(term => term.Holds(node)))
            {
                return $"node(s) had volume node affinity conflict ({place.Reason})";
            }
        }

        foreach (var taint in node.Taints)
        {
            if (taint.Effect != TaintEffect.PreferNoSchedule && !Tolerates(taint))
            {
                return $"node(s) had untolerated taint {{{taint.Key}: {taint.Value}}}";
            }
        }

        return HasSpreadLabels(node)
            ? null
            : "node(s) didn't match pod topology spread constraints (missing required label)";
    }

    /// <summary>Whether the node is to be left alone by pods like this one as long as others have room: it asks for
    /// that, or another one is nominated.</summary>
    public bool Avoids(NodeFacts node) => (NominatedNode is not null && NominatedNode != node.Name)
        || node.Taints.Any(taint => taint.Effect == TaintEffect.PreferNoSchedule && !Tolerates(taint));

    /// <summary>Whether the node has every label by which the pod is spread.</summary>
    public bool HasSpreadLabels(NodeFacts node)
    {
        foreach (var label in SpreadLabels)
        {
            if (!node.Labels.ContainsKey(label)) return false;
        }

        return true;
    }

    /// <summary>Whether the pod tolerates the taints that keep pods away.</summary>
    public bool ToleratesAll(NodeFacts node) =>
        node.Taints.All(taint => taint.Effect == TaintEffect.PreferNoSchedule || Tolerates(taint));

    /// <summary>Whether the node has the labels that the pod's selector and required affinity name.</summary>
    public bool IsSelected(NodeFacts node)
    {
        foreach (var (key, value) in NodeSelector)
        {
            if (!node.Labels.TryGetValue(key, out var actual) || actual != value) return false;
        }

        return RequiredTerms.IsEmpty || RequiredTerms.Any(term => term.Holds(node));
    }

    private bool Tolerates(Taint taint) => Tolerations.Any(toleration => toleration.Tolerates(taint));
}
