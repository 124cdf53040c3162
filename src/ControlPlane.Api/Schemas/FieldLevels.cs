using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>The version levels that added our own kinds and fields. Thread-safe.</summary>
/// <param name="levels">By type and then by field. The field "" stands for the kind.</param>
internal sealed class FieldLevels(JsonElement levels)
{
    public static FieldLevels BuiltIn { get; } = new(JsonElement.Parse(EmbeddedFacts.Own.JsonOf("levels").Span));

    /// <summary>Returns the highest level in a document, with the kind or field that has it. 0 if none has.</summary>
    public (int Level, string Cause) Of(JsonObject document, ResourceDescriptor resource)
    {
        var highest = (Level: 0, Cause: "");
        if (resource.Custom is not null) return highest;
        var root = ObjectCheck.Of(document);
        var schema = SchemaCatalog.BuiltIn.Of(resource);
        SchemaWalk.Visit(root, schema, Visit);
        if (root.Child("status") is { } status && schema.Fields.TryGetValue("status", out var statusField))
        {
            SchemaWalk.Visit(status, statusField.Node, Visit);
        }

        return highest;

        void Visit(ObjectCheck value, SchemaNode type)
        {
            if (type.Name is null || !levels.TryGetProperty(type.Name, out var fields)) return;
            foreach (var field in fields.EnumerateObject())
            {
                var level = field.Value.GetInt32();
                if (level <= highest.Level) continue;
                if (field.Name.Length == 0) highest = (level, resource.Kind.Kind);
                else if (value.Has(field.Name)) highest = (level, value.PathOf(field.Name));
            }
        }
    }
}
