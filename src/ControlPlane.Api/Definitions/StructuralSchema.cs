using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Patterns;

namespace ControlPlane.Api.Definitions;

/// <summary>
/// A compiled node of a CustomResourceDefinition's <c>openAPIV3Schema</c>. Immutable. The definition was validated on
/// write, so malformed keywords are ignored here.
/// </summary>
internal sealed class StructuralSchema
{
    /// <summary>
    /// <c>object</c>, <c>array</c>, <c>string</c>, <c>integer</c>, <c>number</c> or <c>boolean</c>. Empty for any type.
    /// </summary>
    public string Type { get; private init; } = "";

    public bool IsNullable { get; private init; }

    /// <summary>The value of <c>x-kubernetes-preserve-unknown-fields</c>.</summary>
    public bool PreservesUnknownFields { get; private init; }

    /// <summary>
    /// Whether the value is an embedded resource, which also has <c>apiVersion</c>, <c>kind</c> and <c>metadata</c>.
    /// </summary>
    public bool IsEmbeddedResource { get; private init; }

    public bool IsIntOrString { get; private init; }

    public FrozenDictionary<string, StructuralSchema> Fields { get; private init; } =
        FrozenDictionary<string, StructuralSchema>.Empty;

    /// <summary>The schema of map values, or null if only <see cref="Fields"/> are allowed.</summary>
    public StructuralSchema? AdditionalProperties { get; private init; }

    /// <summary>The schema of a list's elements.</summary>
    public StructuralSchema? Items { get; private init; }

    /// <summary>The default value. Clone it before use.</summary>
    public JsonNode? Default { get; private init; }

    /// <summary>The length of <see cref="Default"/> as JSON.</summary>
    public int DefaultSize { get; private init; }

    /// <summary>The fields that have a default, in schema order.</summary>
    public ImmutableArray<string> Defaulted { get; private init; } = [];

    /// <summary>Whether any descendant has a default.</summary>
    public bool HasDefaults { get; private init; }

    public ImmutableArray<string> Required { get; private init; } = [];

    public Pattern? Pattern { get; private init; }

    public string Format { get; private init; } = "";

    public ImmutableArray<JsonNode?> Enumeration { get; private init; } = [];

    /// <summary>The length of <see cref="Enumeration"/> as JSON.</summary>
    public int EnumerationSize { get; private init; }

    /// <summary>The value of <c>x-kubernetes-list-type</c>. <c>set</c> and <c>map</c> require unique items.</summary>
    public string ListType { get; private init; } = "";

    public ImmutableArray<string> ListMapKeys { get; private init; } = [];

    /// <summary>Whether <c>x-kubernetes-map-type</c> is <c>atomic</c>.</summary>
    public bool IsAtomic { get; private init; }

    public ImmutableArray<StructuralSchema> AllOf { get; private init; } = [];

    public ImmutableArray<StructuralSchema> AnyOf { get; private init; } = [];

    public ImmutableArray<StructuralSchema> OneOf { get; private init; } = [];

    public StructuralSchema? Not { get; private init; }

    /// <summary>Numeric constraints such as <c>minimum</c> and <c>maxLength</c>, by keyword.</summary>
    public FrozenDictionary<string, double> Limits { get; private init; } = FrozenDictionary<string, double>.Empty;

    public bool ExcludesMinimum { get; private init; }

    public bool ExcludesMaximum { get; private init; }

    private static readonly ImmutableArray<string> LimitNames =
    [
        "minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties",
        "multipleOf",
    ];

    /// <summary>Compiles a schema.</summary>
    /// <param name="schema">Null accepts any value.</param>
    public static StructuralSchema Of(JsonNode? schema)
    {
        var fields = (schema.Object("properties") ?? []).ToFrozenDictionary(
            field => field.Key, field => Of(field.Value), StringComparer.Ordinal);
        var others = schema.At("additionalProperties") switch
        {
            JsonObject free => Of(free),
            JsonValue flag when flag.TryGetValue<bool>(out var isFree) && isFree => Anything,
            _ => null,
        };
        var items = schema.At("items") is JsonObject element ? Of(element) : null;
        return new()
        {
            Type = schema.Text("type"),
            IsNullable = schema.Flag("nullable") == true,
            PreservesUnknownFields = schema.Flag("x-kubernetes-preserve-unknown-fields") == true,
            IsEmbeddedResource = schema.Flag("x-kubernetes-embedded-resource") == true,
            IsIntOrString = schema.Flag("x-kubernetes-int-or-string") == true,
            Fields = fields,
            AdditionalProperties = others,
            Items = items,
            Default = schema.At("default")?.DeepClone(),
            DefaultSize = schema.At("default")?.ToJsonString().Length ?? 0,
            Defaulted = [.. (schema.Object("properties") ?? []).Select(field => field.Key)
                .Where(name => fields[name].Default is not null)],
            HasDefaults = fields.Values.Append(others).Append(items)
                .Any(inner => inner is { HasDefaults: true } or { Default: not null }),
            Required = [.. schema.Texts("required")],
            Pattern = schema.Text("pattern") is { Length: > 0 } pattern ? Pattern.ParseStored(pattern) : null,
            Format = schema.Text("format"),
            Enumeration = [.. (schema.At("enum") as JsonArray ?? []).Select(value => value?.DeepClone())],
            EnumerationSize = schema.At("enum")?.ToJsonString().Length ?? 0,
            ListType = schema.Text("x-kubernetes-list-type"),
            ListMapKeys = [.. schema.Texts("x-kubernetes-list-map-keys")],
            IsAtomic = schema.Text("x-kubernetes-map-type") == "atomic",
            AllOf = [.. schema.Items("allOf").Select(Of)],
            AnyOf = [.. schema.Items("anyOf").Select(Of)],
            OneOf = [.. schema.Items("oneOf").Select(Of)],
            Not = schema.Object("not") is { } excluded ? Of(excluded) : null,
            Limits = LimitNames.Where(name => NumberOf(schema.At(name)) is not null)
                .ToFrozenDictionary(name => name, name => NumberOf(schema.At(name))!.Value),
            ExcludesMinimum = schema.Flag("exclusiveMinimum") == true,
            ExcludesMaximum = schema.Flag("exclusiveMaximum") == true,
        };
    }

    /// <summary>A schema that accepts and preserves any value.</summary>
    public static StructuralSchema Anything { get; } = new() { PreservesUnknownFields = true, IsNullable = true };

    /// <summary>Returns a JSON number as a double, or null for any other node.</summary>
    public static double? NumberOf(JsonNode? node)
    {
        if (node is not JsonValue value || value.GetValueKind() != JsonValueKind.Number) return null;
        if (value.TryGetValue(out double number)) return number;
        return double.TryParse(value.ToJsonString(), CultureInfo.InvariantCulture, out number) ? number : null;
    }
}
