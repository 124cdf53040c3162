using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Constraints;

/// <summary>A pod's requirements on a node, other than resources.</summary>
public sealed record PlacementConstraints
{
    public static readonly PlacementConstraints None = new();

    /// <summary>The labels that the node must have.</summary>
    public ImmutableArray<KeyValuePair<string, string>> NodeSelector { get; init; } = [];

    /// <summary>
    /// The required node affinity terms, of which at least one must match. Empty means no requirement.
    /// </summary>
    public ImmutableArray<NodeTerm> RequiredTerms { get; init; } = [];

    public ImmutableArray<Toleration> Tolerations { get; init; } = [];

    /// <summary>The node affinities of the pod's volumes, which must all match.</summary>
    public ImmutableArray<VolumeAffinity> Volumes { get; init; } = [];

    /// <summary>Returns why a node cannot supply the pod's volumes, or null. Its results are cached.</summary>
    public Func<NodeAttributes, string?>? VolumeFilter { get; init; }

    /// <summary>The node to use as long as it has capacity, or null.</summary>
    public string? NominatedNode { get; init; }

    /// <summary>The names of the nodes that a framework has declined, or null.</summary>
    public IReadOnlySet<string>? ExcludedNodes { get; init; }

    /// <summary>The reason why the pod cannot be scheduled on any node, or null.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The topology keys of the pod's spread constraints. A node must have all of them.</summary>
    public ImmutableArray<string> SpreadLabels { get; init; } = [];

    /// <summary>Whether the required affinity selects nodes by name.</summary>
    public bool IsPinned => !RequiredTerms.IsEmpty
        && RequiredTerms.All(term => term.Fields.Any(requirement => requirement.Operator == NodeOperator.In));

    /// <summary>Returns null if the node is eligible, otherwise the reason, in kube-scheduler's wording.</summary>
    public string? RejectionReason(NodeAttributes node)
    {
        if (Obstacle is not null) return Obstacle;
        if (ExcludedNodes?.Contains(node.Name) == true) return "node(s) were declined";
        if (node.IsUnschedulable && !Tolerates(
            new Taint("node.kubernetes.io/unschedulable", "", TaintEffect.NoSchedule)))
        {
            return "node(s) were unschedulable";
        }

        if (!IsSelected(node)) return "node(s) didn't match Pod's node affinity/selector";
        foreach (var place in Volumes)
        {
            if (!place.Nodes.Any(term => term.Matches(node)))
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
            ? VolumeFilter?.Invoke(node)
            : "node(s) didn't match pod topology spread constraints (missing required label)";
    }

    /// <summary>
    /// Returns whether to use the node only as a last resort, because it has a PreferNoSchedule taint or another node
    /// is nominated.
    /// </summary>
    public bool Avoids(NodeAttributes node) => (NominatedNode is not null && NominatedNode != node.Name)
        || node.Taints.Any(taint => taint.Effect == TaintEffect.PreferNoSchedule && !Tolerates(taint));

    /// <summary>Returns whether the node has all topology keys of the pod's spread constraints.</summary>
    public bool HasSpreadLabels(NodeAttributes node)
    {
        foreach (var label in SpreadLabels)
        {
            if (!node.Labels.ContainsKey(label)) return false;
        }

        return true;
    }

    /// <summary>Returns whether the pod tolerates all of the node's NoSchedule and NoExecute taints.</summary>
    public bool ToleratesAll(NodeAttributes node) =>
        node.Taints.All(taint => taint.Effect == TaintEffect.PreferNoSchedule || Tolerates(taint));

    /// <summary>Returns whether the node matches the pod's node selector and required affinity.</summary>
    public bool IsSelected(NodeAttributes node)
    {
        foreach (var (key, value) in NodeSelector)
        {
            if (!node.Labels.TryGetValue(key, out var actual) || actual != value) return false;
        }

        return RequiredTerms.IsEmpty || RequiredTerms.Any(term => term.Matches(node));
    }

    private bool Tolerates(Taint taint) => Tolerations.Any(toleration => toleration.Tolerates(taint));
}
