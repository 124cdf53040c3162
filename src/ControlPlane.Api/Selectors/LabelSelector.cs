using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Selectors;

/// <summary>A label selector, whose requirements are ANDed. Immutable.</summary>
public sealed class LabelSelector
{
    private readonly ImmutableArray<LabelRequirement> _requirements;
    private readonly bool _matchesNothing;

    /// <summary>Matches everything.</summary>
    public static LabelSelector Everything { get; } = new([]);

    /// <summary>Matches nothing, like a workload's absent selector.</summary>
    public static LabelSelector Nothing { get; } = new([], matchesNothing: true);

    private LabelSelector(ImmutableArray<LabelRequirement> requirements, bool matchesNothing = false)
    {
        _requirements = requirements;
        _matchesNothing = matchesNothing;
    }

    /// <summary>Parses a selector such as <c>a=b,c!=d,e in (f,g),h notin (i),j,!k,n&gt;1</c>.</summary>
    /// <exception cref="ApiException">400 for invalid syntax.</exception>
    public static LabelSelector Parse(string text)
    {
        if (string.IsNullOrWhiteSpace(text)) return Everything;
        var parser = new LabelSelectorParser(text);
        return new(parser.Parse());
    }

    /// <summary>Creates a selector from <c>matchLabels</c> and <c>matchExpressions</c>. Null matches nothing.</summary>
    /// <exception cref="ApiException">400 for an unknown operator.</exception>
    public static LabelSelector FromDocument(JsonObject? selector)
    {
        if (selector is null) return Nothing;
        var requirements = ImmutableArray.CreateBuilder<LabelRequirement>();
        if (selector["matchLabels"] is JsonObject labels)
        {
            foreach (var (key, value) in labels) requirements.Add(new(key, LabelOperator.In, [value.Text()]));
        }

        if (selector["matchExpressions"] is JsonArray expressions)
        {
            foreach (var expression in expressions.OfType<JsonObject>()) requirements.Add(Requirement(expression));
        }

        return requirements.Count == 0 ? Everything : new(requirements.ToImmutable());
    }

    public bool IsEverything => _requirements.IsEmpty && !_matchesNothing;

    /// <summary>The first label that must have one value that is not empty, or null.</summary>
    internal (string Name, string Value)? FirstEquality =>
        _requirements.FirstOrDefault(one => one is { Operator: LabelOperator.In, Values: [{ Length: > 0 }] })
            is { } found ? (found.Key, found.Values[0]) : null;

    /// <summary>Returns whether the labels match.</summary>
    /// <param name="labels">Null is treated as empty.</param>
    public bool Matches(IReadOnlyDictionary<string, string>? labels)
    {
        if (_matchesNothing) return false;
        foreach (var requirement in _requirements)
        {
            string? value = null;
            if (labels?.TryGetValue(requirement.Key, out value) != true) value = null;
            if (!requirement.Accepts(value)) return false;
        }

        return true;
    }

    /// <summary>Returns whether a document's <c>metadata.labels</c> match.</summary>
    public bool Matches(JsonObject document)
    {
        if (_matchesNothing) return false;
        if (_requirements.IsEmpty) return true;
        var labels = (document["metadata"] as JsonObject)?["labels"] as JsonObject;
        foreach (var requirement in _requirements)
        {
            var value = labels is not null && labels.TryGetPropertyValue(requirement.Key, out var node)
                ? node.Text() : null;
            if (!requirement.Accepts(value)) return false;
        }

        return true;
    }

    /// <summary>Returns the selector in query syntax.</summary>
    public override string ToString() => _matchesNothing ? "<none>" : string.Join(",", _requirements);

    private static LabelRequirement Requirement(JsonObject expression)
    {
        var key = expression.Text("key");
        ImmutableArray<string> values = expression["values"] is JsonArray array
            ? [.. array.Select(item => item.Text())] : [];
        var operatorName = expression.Text("operator");
        var @operator = LabelRequirement.ParseOperator(operatorName, isForNodes: false);
        if (@operator is null)
        {
            throw ApiErrors.BadRequest(
                $"\"{operatorName}\" is not a valid label selector operator: use In, NotIn, Exists or DoesNotExist");
        }

        return new(key, @operator.Value, values);
    }
}
