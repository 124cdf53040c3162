using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Schemas;

/// <summary>Compiles a type's JSON schema into a <see cref="SchemaNode"/>.</summary>
internal sealed class SchemaCompiler(SchemaCatalog catalog)
{
    private const string Prefix = "io.k8s.apimachinery.pkg.";

    public SchemaNode Compile(string name, ReadOnlyMemory<byte> text)
    {
        // Types whose JSON form differs from their schema or is stricter than it.
        SchemaType? special = name switch
        {
            Prefix + "api.resource.Quantity" => SchemaType.Quantity,
            Prefix + "util.intstr.IntOrString" => SchemaType.IntOrString,
            Prefix + "apis.meta.v1.Time" => SchemaType.Time,
            Prefix + "apis.meta.v1.MicroTime" => SchemaType.MicroTime,
            _ => null,
        };
        if (special is not null) return new() { Name = name, Type = special.Value };
        using var document = JsonDocument.Parse(text);
        return Node(document.RootElement, name);
    }

    private SchemaNode Node(JsonElement schema, string? name)
    {
        var type = schema.TextOrNull("type");
        return type switch
        {
            null => new() { Name = name, Type = SchemaType.Any },
            "object" => ObjectOrMap(schema, name),
            "array" =>
                new() { Name = name, Type = SchemaType.Array, Element = Field("", schema.GetProperty("items"), false) },
            "boolean" => new() { Name = name, Type = SchemaType.Boolean },
            "number" => new() { Name = name, Type = SchemaType.Double },
            "integer" =>
                new()
                {
                    Name = name,
                    Type = schema.TextOrNull("format") == "int32" ? SchemaType.Int32 : SchemaType.Int64,
                },
            _ => new()
            {
                Name = name,
                Type = schema.TextOrNull("format") == "byte" ? SchemaType.Bytes : SchemaType.String,
            },
        };
    }

    private SchemaNode ObjectOrMap(JsonElement schema, string? name)
    {
        if (schema.TryGetProperty("additionalProperties", out var element))
        {
            return new() { Name = name, Type = SchemaType.Map, Element = Field("", element, false) };
        }

        if (!schema.TryGetProperty("properties", out var properties))
        {
            return new() { Name = name, Type = SchemaType.FreeObject };
        }

        var required = schema.TryGetProperty("required", out var names)
            ? names.EnumerateArray().Select(item => item.GetString()!).ToHashSet() : [];
        var omitted = catalog.OmittedScalarsOf(name);
        // In Go's JSON encoding, empty and absent slices and maps are equivalent. ControlPlane's kinds have no Go
        // types.
        var omitsCollections = name?.StartsWith("io.k8s.", StringComparison.Ordinal) == true;
        var fields = properties.EnumerateObject().Select(property =>
        {
            var isRequired = required.Contains(property.Name);
            var isCollection = property.Value.TextOrNull("type") == "array"
                || property.Value.TryGetProperty("additionalProperties", out _);
            return Field(property.Name, property.Value, isRequired,
                omitted.Contains(property.Name) || (omitsCollections && isCollection && !isRequired));
        }).ToImmutableArray();
        return new()
        {
            Name = name,
            Type = SchemaType.Object,
            OrderedFields = fields,
            Fields = fields.ToFrozenDictionary(field => field.Name, StringComparer.Ordinal),
            IsAtomic = schema.TryGetProperty("x-kubernetes-map-type", out var mapType) && mapType.ValueEquals("atomic"),
        };
    }

    private SchemaField Field(string name, JsonElement schema, bool isRequired, bool isOmitted = false)
    {
        var reference = schema.TextOrNull("$ref");
        var strategies = schema.TextOrNull("x-kubernetes-patch-strategy")?.Split(',') ?? [];
        var hasDefault = schema.TryGetProperty("default", out var value)
            && !(isOmitted && value.GetRawText() is "\"\"" or "0" or "false");
        return new(catalog, name, reference is null ? Node(schema, null) : null, reference)
        {
            IsRequired = isRequired,
            IsOmittedWhenEmpty = isOmitted,
            Default = hasDefault ? value.Clone() : null,
            EnumValues = schema.TryGetProperty("enum", out var values)
                ? [.. values.EnumerateArray().Select(one => one.GetString()!)] : [],
            ListType = schema.TextOrNull("x-kubernetes-list-type") ?? "",
            ListMapKeys = schema.TryGetProperty("x-kubernetes-list-map-keys", out var keys)
                ? [.. keys.EnumerateArray().Select(key => key.GetString()!)] : [],
            MapType = schema.TextOrNull("x-kubernetes-map-type") ?? "",
            PatchMergeKey = schema.TextOrNull("x-kubernetes-patch-merge-key"),
            IsPatchMerged = strategies.Contains("merge"),
            RetainsKeys = strategies.Contains("retainKeys"),
        };
    }
}
