using System.Collections.Immutable;
using System.Reflection;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Records;

/// <summary>Generates the CustomResourceDefinition of a kind that is declared as a record.</summary>
internal static class RecordDefinition
{
    private static readonly ImmutableArray<string> Verbs =
        ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];

    /// <exception cref="ArgumentException">The record has no valid <c>[Resource]</c> attribute.</exception>
    public static ResourceDescriptor DescriptorOf(Type kind)
    {
        var names = NamesOf(kind);
        var groupVersion = names.ApiVersion.Split('/');
        if (names.IsExternal && groupVersion.Length <= 2 && ResourceFacts.Find(
            groupVersion.Length == 2 ? groupVersion[0] : "", groupVersion[^1], names.Plural) is { } builtIn)
        {
            return builtIn;
        }

        if (groupVersion.Length != 2 || !groupVersion[0].Contains('.'))
        {
            throw new ArgumentException(
                $"[Resource] on {kind.Name} has the invalid API version \"{names.ApiVersion}\": write a group with a"
                    + " dot and a version, such as \"example.dev/v1\"");
        }

        var gvk = new GroupVersionKind(groupVersion[0], groupVersion[1], kind.Name);
        return new(
            gvk, names.Plural, kind.Name.ToLowerInvariant(), !names.IsClusterScoped, [.. names.ShortNames],
            [.. names.Categories], Verbs, [new("status", gvk, ["get", "patch", "update"])]);
    }

    public static Manifest Of(Type kind, Type spec, Type status)
    {
        var resource = DescriptorOf(kind);
        var schema = new RecordSchema();
        var wanted = schema.Of(spec, "spec", isStatus: false);
        var whole = new JsonObject
        {
            ["type"] = "object",
            ["properties"] = new JsonObject
            {
                ["spec"] = wanted,
                ["status"] = schema.Of(status, "status", isStatus: true),
            },
        };
        if (kind.GetCustomAttribute<System.ComponentModel.DescriptionAttribute>() is { } text)
        {
            whole["description"] = text.Description;
        }

        // A new object then has a status that deploy tools read as not observed yet.
        var observed = whole.Object("properties", "status")!;
        if (observed.Number("properties", "observedGeneration", "default") < 0) observed["default"] = new JsonObject();

        // If no spec field is required, default a missing spec to {} so that its field defaults apply.
        if (wanted["required"] is null) wanted["default"] = new JsonObject();
        else whole["required"] = new JsonArray("spec");
        var version = new JsonObject
        {
            ["name"] = resource.Version,
            ["served"] = true,
            ["storage"] = true,
            ["schema"] = new JsonObject { ["openAPIV3Schema"] = whole },
            ["subresources"] = new JsonObject { ["status"] = new JsonObject() },
        };
        var columns = new JsonArray([.. Columns(schema, spec, "spec"), .. Columns(schema, status, "status")]);
        if (columns.Count > 0)
        {
            columns.Add(Column("Age", "date", ".metadata.creationTimestamp"));
            version["additionalPrinterColumns"] = columns;
        }

        return new(CustomResourceDefinition.Resource, new JsonObject()
        {
            ["apiVersion"] = CustomResourceDefinition.Resource.Kind.ApiVersion,
            ["kind"] = CustomResourceDefinition.Resource.Kind.Kind,
            ["metadata"] = new JsonObject { ["name"] = resource.QualifiedName },
            ["spec"] = new JsonObject
            {
                ["group"] = resource.Group,
                ["scope"] = resource.IsNamespaced ? "Namespaced" : "Cluster",
                ["names"] = Names(resource),
                ["versions"] = new JsonArray(version),
            },
        });
    }

    private static ResourceAttribute NamesOf(Type kind) => kind.GetCustomAttribute<ResourceAttribute>()
        ?? throw new ArgumentException(
            $"{kind.Name} has no [Resource] attribute: write [Resource(\"example.dev/v1\","
                + $" \"{kind.Name.ToLowerInvariant()}s\")] above it");

    private static JsonObject Names(ResourceDescriptor resource)
    {
        var names = new JsonObject
        {
            ["kind"] = resource.Kind.Kind,
            ["listKind"] = resource.Kind.Kind + "List",
            ["plural"] = resource.Plural,
            ["singular"] = resource.Singular,
        };
        if (!resource.ShortNames.IsEmpty) names["shortNames"] = StringArray(resource.ShortNames);
        if (!resource.Categories.IsEmpty) names["categories"] = StringArray(resource.Categories);
        return names;
    }

    private static IEnumerable<JsonNode> Columns(RecordSchema schema, Type part, string path) =>
        from field in schema.FieldsOf(part)
        let column = field.Find<ColumnAttribute>()
        where column is not null
        select Column(column.Name ?? field.Property.Name, TypeOf(field), $".{path}.{field.Name}");

    private static JsonObject Column(string name, string type, string jsonPath) =>
        new() { ["name"] = name, ["type"] = type, ["jsonPath"] = jsonPath };

    private static string TypeOf(RecordField field)
    {
        var type = RecordSchema.WithoutNull(field.Property.PropertyType);
        if (type == typeof(bool)) return "boolean";
        if (type == typeof(DateTimeOffset)) return "date";
        if (RecordSchema.IsFloatingPoint(type)) return "number";
        return type.IsPrimitive ? "integer" : "string";
    }

    private static JsonArray StringArray(ImmutableArray<string> texts) =>
        new([.. texts.Select(text => (JsonNode)text)]);
}
