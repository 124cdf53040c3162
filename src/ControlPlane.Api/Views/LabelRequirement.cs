using System.Collections.Immutable;
using System.Globalization;

namespace ControlPlane.Api.Views;

internal enum LabelOperator
{
    In,
    NotIn,
    Exists,
    DoesNotExist,
    GreaterThan,
    LessThan,
}

/// <summary>A requirement on one label.</summary>
internal sealed record LabelRequirement(string Key, LabelOperator Operator, ImmutableArray<string> Values)
{
    /// <summary>Parses the operator of a <c>matchExpressions</c> item. Returns null for an unknown one.</summary>
    public static LabelOperator? ParseOperator(string name, bool isForNodes) => name switch
    {
        "In" => LabelOperator.In,
        "NotIn" => LabelOperator.NotIn,
        "Exists" => LabelOperator.Exists,
        "DoesNotExist" => LabelOperator.DoesNotExist,
        "Gt" when isForNodes => LabelOperator.GreaterThan,
        "Lt" when isForNodes => LabelOperator.LessThan,
        _ => null,
    };

    /// <summary>Evaluates an operator for all selector types. A null operator matches nothing.</summary>
    /// <param name="value">The label's value, or null if the object lacks the label.</param>
    public static bool Evaluate(LabelOperator? op, ImmutableArray<string> values, string? value) => op switch
    {
        LabelOperator.In => value is not null && values.Contains(value),
        // "notin" and "!=" also match objects that lack the label.
        LabelOperator.NotIn => value is null || !values.Contains(value),
        LabelOperator.Exists => value is not null,
        LabelOperator.DoesNotExist => value is null,
        LabelOperator.GreaterThan => values is [var bound] && Number(value) > Number(bound),
        LabelOperator.LessThan => values is [var bound] && Number(value) < Number(bound),
        _ => false,
    };

    public bool Accepts(string? value) => Evaluate(Operator, Values, value);

    public override string ToString() => Operator switch
    {
        LabelOperator.In when Values.Length == 1 => $"{Key}={Values[0]}",
        LabelOperator.In => $"{Key} in ({string.Join(",", Values)})",
        LabelOperator.NotIn when Values.Length == 1 => $"{Key}!={Values[0]}",
        LabelOperator.NotIn => $"{Key} notin ({string.Join(",", Values)})",
        LabelOperator.Exists => Key,
        LabelOperator.DoesNotExist => $"!{Key}",
        LabelOperator.GreaterThan => $"{Key}>{Values[0]}",
        _ => $"{Key}<{Values[0]}",
    };

    // Returns null for a non-numeric value, so that neither > nor < matches.
    private static long? Number(string? text) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value) ? value : null;
}
