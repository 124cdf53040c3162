using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Conformance.Differential;

/// <summary>One change to one field of a document.</summary>
/// <param name="Path">Field names and list indexes.</param>
/// <param name="Value">The field's new JSON, or null to remove the field.</param>
internal sealed record Mutation(object[] Path, string? Value)
{
    public JsonObject ApplyTo(JsonObject seed)
    {
        var copy = seed.DeepClone().AsObject();
        var parent = Path[..^1].Aggregate(
            (JsonNode)copy, (node, step) => step is int index ? node[index]! : node[(string)step]!);
        switch (Path[^1])
        {
            case int index when Value is null:
                parent.AsArray().RemoveAt(index);
                break;
            case int index:
                parent[index] = JsonNode.Parse(Value);
                break;
            case string name when Value is null:
                parent.AsObject().Remove(name);
                break;
            case string name:
                parent[name] = JsonNode.Parse(Value);
                break;
        }

        return copy;
    }

    public JsonArray ToJsonPatch() => new(new JsonObject
    {
        ["op"] = "replace",
        ["path"] = string.Concat(Path.Select(step => "/" + $"{step}".Replace("/", "~1", StringComparison.Ordinal))),
        ["value"] = JsonNode.Parse(Value!),
    });

    public override string ToString() => $"{string.Join('.', Path)}={Value ?? "(absent)"}";
}

/// <summary>Derives mutations of a valid object from its schema. Kubernetes decides which of them are valid.</summary>
internal static class Mutations
{
    /// <summary>Removes, empties and corrupts each field, and sets each absent field to its empty value.</summary>
    public static IEnumerable<Mutation> ForCreate(JsonObject seed) => FieldsOf(seed).SelectMany(field =>
        (field.Value is null ? [EmptyOf(field.Schema)] : ValuesFor(field.Value, field.Schema))
        .Where(value => value != "").Distinct().Select(value => new Mutation(field.Path, value)));

    /// <summary>Changes each scalar to another value of the same type.</summary>
    public static IEnumerable<Mutation> ForUpdate(JsonObject seed) => FieldsOf(seed)
        .Where(field => field.Value is JsonValue && field.Path[0] is not "metadata")
        .Select(field => new Mutation(field.Path, field.Value!.GetValueKind() switch
        {
            JsonValueKind.Number => $"{field.Value.Number() + 1}",
            JsonValueKind.String when field.Schema.Type == SchemaType.Quantity => "\"3\"",
            JsonValueKind.String => JsonSerializer.Serialize(field.Value.Text() + "2"),
            var flag => flag == JsonValueKind.True ? "false" : "true",
        }));

    private static IEnumerable<Field> FieldsOf(JsonObject seed) =>
        Below(new([], seed, SchemaCatalog.BuiltIn.Of(ServerPair.ResourceOf(seed))))
            .Where(field => field.Path[0] is not ("apiVersion" or "kind" or "status"));

    private static IEnumerable<Field> Below(Field parent)
    {
        var (path, value, schema) = parent;
        var children = schema.Type switch
        {
            SchemaType.Object when value is JsonObject members => schema.OrderedFields
                .Select(field => new Field([.. path, field.Name], members[field.Name], field.Node)),
            SchemaType.Map when value is JsonObject entries => entries
                .Select(entry => new Field([.. path, entry.Key], entry.Value, schema.Element!.Node)),
            SchemaType.Array when value is JsonArray items => items
                .Select((item, index) => new Field([.. path, index], item, schema.Element!.Node)),
            _ => [],
        };
        return children.SelectMany(child => Below(child).Prepend(child));
    }

    private static string?[] ValuesFor(JsonNode value, SchemaNode schema) =>
    [
        null, EmptyOf(schema), .. (string[])(schema.Type switch
        {
            SchemaType.String => ["\"Not A_name!\""],
            SchemaType.Int32 or SchemaType.Int64 => ["-1", "2000000000"],
            SchemaType.IntOrString => ["-1", "\"Not A_name!\"", "\"150%\""],
            SchemaType.Quantity => ["\"-1\""],
            SchemaType.Array => [new JsonArray(value[0]!.DeepClone(), value[0]!.DeepClone()).ToJsonString()],
            _ => [],
        }),
    ];

    // Returns "" if the type has no empty value.
    private static string EmptyOf(SchemaNode schema) => schema.Type switch
    {
        SchemaType.String => "\"\"",
        SchemaType.Int32 or SchemaType.Int64 or SchemaType.IntOrString => "0",
        SchemaType.Boolean => "false",
        SchemaType.Array => "[]",
        SchemaType.Map or SchemaType.Object => "{}",
        _ => "",
    };

    private sealed record Field(object[] Path, JsonNode? Value, SchemaNode Schema);
}
