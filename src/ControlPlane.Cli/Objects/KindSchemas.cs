using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.OpenApi;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Cli.Objects;

/// <summary>
/// Generates one JSON Schema for the kinds of <c>controlplane.dev</c>, from the types that the server validates with.
/// It accepts any object of another group, so that it can apply to a file with several kinds.
/// </summary>
internal sealed class KindSchemas
{
    private const string ApiVersion = "controlplane.dev/v1";

    private readonly JsonObject _definitions = [];

    /// <summary>Returns the schema without <c>$schema</c>.</summary>
    public static JsonObject Create()
    {
        var generator = new KindSchemas();
        var kinds = KindTable.Served.All
            .Where(kind => kind.Kind.ApiVersion == ApiVersion && kind.Verbs.Contains("create")).ToList();
        var names = new JsonObject { ["enum"] = JsonOutput.ArrayOf(kinds.Select(kind => kind.Kind.Kind)) };
        return new JsonObject
        {
            ["title"] = $"The kinds of {ApiVersion}",
            ["if"] = Has("apiVersion", ApiVersion),
            ["then"] = new JsonObject
            {
                ["required"] = new JsonArray("kind"),
                ["properties"] = new JsonObject { ["kind"] = names },
                ["allOf"] = new JsonArray([.. kinds.Select(generator.CaseOf)]),
            },
            ["definitions"] = generator._definitions,
        };
    }

    private static JsonObject Has(string field, string value) => new()
    {
        ["required"] = new JsonArray(field),
        ["properties"] = new JsonObject { [field] = new JsonObject { ["const"] = value } },
    };

    // The server treats null as absent.
    private static JsonObject OfTypes(params string[] types) =>
        new() { ["type"] = JsonOutput.ArrayOf([.. types, "null"]) };

    private JsonObject CaseOf(ResourceDescriptor kind) =>
        new() { ["if"] = Has("kind", kind.Kind.Kind), ["then"] = SchemaOf(SchemaCatalog.BuiltIn.Of(kind)) };

    private JsonObject SchemaOf(SchemaField field)
    {
        var schema = SchemaOf(field.Node);
        if (field.EnumValues.IsEmpty) return schema;
        var values = JsonOutput.ArrayOf(field.EnumValues);
        values.Add((JsonNode?)null);
        schema["enum"] = values;
        return schema;
    }

    private JsonObject SchemaOf(SchemaNode node) => node.Type switch
    {
        SchemaType.Any => [],
        SchemaType.FreeObject => OfTypes("object"),
        SchemaType.Object => node.Name is null ? Define(node) : ReferTo(node.Name, node),
        SchemaType.Map => Collection("object", "additionalProperties", node),
        SchemaType.Array => Collection("array", "items", node),
        SchemaType.Int32 or SchemaType.Int64 => OfTypes("integer"),
        SchemaType.Double => OfTypes("number"),
        SchemaType.Boolean => OfTypes("boolean"),
        SchemaType.Quantity => OfTypes("string", "number"),
        SchemaType.IntOrString => OfTypes("string", "integer"),
        _ => OfTypes("string"),
    };

    private JsonObject Collection(string type, string keyword, SchemaNode node)
    {
        var schema = OfTypes(type);
        schema[keyword] = SchemaOf(node.Element!);
        return schema;
    }

    private JsonObject ReferTo(string name, SchemaNode node)
    {
        // A placeholder comes first, because types can be recursive.
        if (_definitions.TryAdd(name, null)) _definitions[name] = Define(node);
        return new() { ["$ref"] = $"#/definitions/{name}" };
    }

    private JsonObject Define(SchemaNode node)
    {
        var properties = new JsonObject();
        foreach (var field in node.OrderedFields) properties[field.Name] = SchemaOf(field);
        var schema = OfTypes("object");
        schema["properties"] = properties;
        schema["additionalProperties"] = false;
        if (node.Name is not null) FieldDescriptions.AddTo(schema, node.Name);
        return schema;
    }
}
