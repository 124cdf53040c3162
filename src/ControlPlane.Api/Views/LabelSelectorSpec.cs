using System.Collections.Immutable;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Views;

/// <summary>
/// The typed view of a <c>metav1.LabelSelector</c>. Its requirements are ANDed. An empty selector matches everything,
/// and an absent one matches nothing.
/// </summary>
public sealed record LabelSelectorSpec
{
    public static JsonTypeInfo<LabelSelectorSpec> TypeInfo { get; } =
        KindJson.TypeInfo<LabelSelectorSpec>(new PartsJson());

    public IReadOnlyDictionary<string, string>? MatchLabels { get; init; }

    public ImmutableArray<LabelSelectorRequirement> MatchExpressions
    {
        get;
        init => field = value.IsDefault ? [] : value;
    } = [];

    /// <summary>Formats a selector in the syntax of <c>-l</c>, such as <c>a=b,c in (d,e)</c>.</summary>
    public static string Spell(JsonObject selector)
    {
        var parts = new List<string>();
        // Services and ReplicationControllers use a plain label map instead.
        var isPlain = selector.All(member => member.Value is JsonValue);
        if ((isPlain ? selector : selector.Object("matchLabels")) is { } labels)
        {
            parts.AddRange(labels.OrderBy(label => label.Key, StringComparer.Ordinal)
                .Select(label => $"{label.Key}={label.Value}"));
        }

        foreach (var expression in selector.Items("matchExpressions"))
        {
            var key = expression.Text("key");
            var values = expression.At("values") is JsonArray list
                ? string.Join(',', list.Select(value => value?.ToString()).Order(StringComparer.Ordinal)) : "";
            parts.Add(expression.Text("operator") switch
            {
                "In" => $"{key} in ({values})",
                "NotIn" => $"{key} notin ({values})",
                "DoesNotExist" => $"!{key}",
                _ => key ?? "",
            });
        }

        return string.Join(',', parts);
    }

    public bool Matches(IReadOnlyDictionary<string, string>? labels)
    {
        if (MatchLabels is not null)
        {
            foreach (var (key, value) in MatchLabels)
            {
                if (labels is null || !labels.TryGetValue(key, out var found) || found != value) return false;
            }
        }

        foreach (var expression in MatchExpressions)
        {
            if (!expression.Matches(labels)) return false;
        }

        return true;
    }
}

/// <summary>A set-based label requirement.</summary>
/// <param name="Operator"><c>In</c>, <c>NotIn</c>, <c>Exists</c> or <c>DoesNotExist</c>.</param>
public sealed record LabelSelectorRequirement(
    string Key = "", string Operator = "", ImmutableArray<string> Values = default)
{
    public ImmutableArray<string> Values { get => field.IsDefault ? [] : field; init; } = Values;

    public bool Matches(IReadOnlyDictionary<string, string>? labels) => LabelRequirement.Evaluate(
        LabelRequirement.ParseOperator(Operator, isForNodes: false), Values, labels?.GetValueOrDefault(Key));
}
