using System.Collections.Immutable;

namespace ControlPlane.Placement.Columns;

/// <summary>The node attributes, other than resources, that constraints are evaluated against.</summary>
/// <param name="Name">The unique node name.</param>
/// <param name="Labels">The node's labels.</param>
/// <param name="Taints">The node's taints.</param>
/// <param name="IsUnschedulable">Whether the node is cordoned.</param>
public sealed record NodeAttributes(
    string Name, ImmutableDictionary<string, string> Labels, ImmutableArray<Taint> Taints, bool IsUnschedulable)
{
    public bool Equals(NodeAttributes? other) =>
        other is not null && Name == other.Name
            && IsUnschedulable == other.IsUnschedulable && Taints.SequenceEqual(other.Taints) &&
        Labels.Count == other.Labels.Count
            && Labels.All(label => other.Labels.TryGetValue(label.Key, out var value) && value == label.Value);

    public override int GetHashCode() => HashCode.Combine(Name, IsUnschedulable, Labels.Count, Taints.Length);
}

public enum TaintEffect
{
    NoSchedule,
    PreferNoSchedule,
    NoExecute,
}

public sealed record Taint(string Key, string Value, TaintEffect Effect);
