using System.Collections.Immutable;
using System.Globalization;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Constraints;

/// <summary>
/// One term of required node affinity, whose requirements must all match. As in Kubernetes, an empty term matches no
/// node.
/// </summary>
public sealed record NodeTerm(ImmutableArray<NodeRequirement> Labels, ImmutableArray<NodeRequirement> Fields)
{
    public bool Matches(NodeAttributes node)
    {
        if (Labels.IsEmpty && Fields.IsEmpty) return false;
        foreach (var requirement in Labels)
        {
            if (!requirement.Matches(node.Labels.GetValueOrDefault(requirement.Key))) return false;
        }

        foreach (var requirement in Fields)
        {
            if (!requirement.Matches(requirement.Key == "metadata.name" ? node.Name : null)) return false;
        }

        return true;
    }
}

public enum NodeOperator
{
    In,
    NotIn,
    Exists,
    DoesNotExist,
    Gt,
    Lt,
}

/// <param name="Key">A label key, or <c>metadata.name</c> for a field.</param>
/// <param name="Values">The values. A single integer for Gt and Lt.</param>
public sealed record NodeRequirement(string Key, NodeOperator Operator, ImmutableArray<string> Values)
{
    /// <param name="actual">The label's value, or null if the node lacks the label.</param>
    public bool Matches(string? actual) => Operator switch
    {
        NodeOperator.In => actual is not null && Values.Contains(actual),
        NodeOperator.NotIn => actual is null || !Values.Contains(actual),
        NodeOperator.Exists => actual is not null,
        NodeOperator.DoesNotExist => actual is null,
        NodeOperator.Gt => TryCompare(actual, out var order) && order > 0,
        NodeOperator.Lt => TryCompare(actual, out var order) && order < 0,
        _ => false,
    };

    private bool TryCompare(string? actual, out int order)
    {
        order = 0;
        if (Values.Length != 1 || !TryInteger(actual, out var left) || !TryInteger(Values[0], out var right))
        {
            return false;
        }

        order = left.CompareTo(right);
        return true;
    }

    private static bool TryInteger(string? text, out long value) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out value);
}
