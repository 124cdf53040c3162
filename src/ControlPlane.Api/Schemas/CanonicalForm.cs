using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>
/// Normalizes a document as a round trip through Kubernetes' Go types would, so that a client that reads an object and
/// writes it back changes nothing. Empty <c>omitempty</c> fields are dropped. Outside <c>status</c>, fields that Go
/// always serializes are added, as are the schema's defaults.
/// </summary>
/// <remarks>
/// Idempotent. Preserves member order, unknown fields and values of the wrong type. Objects stored by version 0.1 are
/// not canonical, so apply this to both sides before comparing.
/// </remarks>
public static class CanonicalForm
{
    private static readonly SchemaNode Metadata =
        SchemaCatalog.BuiltIn.Get("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta");

    /// <summary>Canonicalizes an object in place. For a custom resource, this affects only the metadata.</summary>
    public static void Apply(JsonObject document, ResourceDescriptor resource)
    {
        if (resource.Custom is null) Visit(document, SchemaCatalog.BuiltIn.Of(resource), fills: true, isRoot: true);
        else if (document["metadata"] is JsonObject metadata) Visit(metadata, Metadata, fills: true);
    }

    /// <summary>Canonicalizes a <c>PodTemplateSpec</c> in place.</summary>
    public static void ApplyToPodTemplate(JsonObject template) =>
        Visit(template, SchemaCatalog.BuiltIn.Get("io.k8s.api.core.v1.PodTemplateSpec"), fills: true);

    private static void Visit(JsonObject value, SchemaNode schema, bool fills, bool isRoot = false)
    {
        if (fills)
        {
            foreach (var field in schema.FieldsWithDefaults)
            {
                if (isRoot && field.Name == "status") continue;
                var node = value[field.Name];
                if (node is null || IsOmitted(node, field)) value[field.Name] = field.NewDefault();
            }
        }

        for (var i = value.Count - 1; i >= 0; i--)
        {
            var (name, node) = value.GetAt(i);
            if (!schema.Fields.TryGetValue(name, out var field)) continue;
            if (node is null || IsOmitted(node, field)) value.RemoveAt(i);
            else VisitValue(node, field.Node, fills && !(isRoot && name == "status"));
        }
    }

    private static void VisitValue(JsonNode? node, SchemaNode schema, bool fills)
    {
        switch (schema.Type)
        {
            case SchemaType.Object when node is JsonObject value:
                Visit(value, schema, fills);
                break;
            case SchemaType.Array when node is JsonArray items && schema.Element!.Node.Type == SchemaType.Object:
                for (var i = 0; i < items.Count; i++) VisitValue(items[i], schema.Element.Node, fills);
                break;
            case SchemaType.Map when node is JsonObject entries && schema.Element!.Node.Type == SchemaType.Object:
                for (var i = 0; i < entries.Count; i++) VisitValue(entries.GetAt(i).Value, schema.Element.Node, fills);
                break;
        }
    }

    internal static bool IsOmitted(JsonNode node, SchemaField field) => field.IsOmittedWhenEmpty && node switch
    {
        JsonArray items => items.Count == 0,
        JsonObject members => members.Count == 0,
        _ => node.GetValueKind() switch
        {
            JsonValueKind.False => true,
            JsonValueKind.Number => node.Number() == 0,
            JsonValueKind.String => node.AsValue().TryGetValue<JsonElement>(out var element)
                ? element.ValueEquals(""u8)
                : node.Text().Length == 0,
            _ => false,
        },
    };
}
