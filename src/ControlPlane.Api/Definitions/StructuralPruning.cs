using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Definitions;

/// <summary>Removes the fields of a custom object that are not in its schema. Use one instance per document.</summary>
internal sealed class StructuralPruning
{
    // Suggesting a similar name compares against every field, so skip it for large schemas.
    private const int SuggestedAmongMax = 200;

    private readonly FieldPath _path = new();

    /// <summary>The first 100 removed fields, in document order.</summary>
    public List<UnknownField> Unknown { get; } = [];

    /// <summary>The embedded resources that have metadata, with their paths.</summary>
    public List<(JsonObject Resource, string Path)> Embedded { get; } = [];

    /// <summary>Whether any field was removed.</summary>
    public bool HasPruned { get; private set; }

    /// <summary>Prunes a root object, preserving <c>apiVersion</c>, <c>kind</c> and <c>metadata</c>.</summary>
    public void PruneResource(JsonObject document, StructuralSchema schema) =>
        Prune(document, schema, isResource: true);

    /// <summary>Prunes any value, such as a default.</summary>
    public void Prune(JsonNode? node, StructuralSchema schema) => Prune(node, schema, schema.IsEmbeddedResource);

    private void Prune(JsonNode? node, StructuralSchema schema, bool isResource)
    {
        if (node is JsonArray items)
        {
            for (var i = 0; schema.Items is { } element && i < items.Count; i++)
            {
                _path.Push(i);
                Prune(items[i], element, element.IsEmbeddedResource);
                _path.Pop();
            }
        }

        if (node is not JsonObject members) return;
        if (isResource && _path.Depth > 0 && members["metadata"] is not null) Embedded.Add((members, _path.ToString()));
        var isPruned = false;
        foreach (var (name, value) in members)
        {
            if (isResource && IsEnvelope(name)) continue;
            _path.Push(name);
            if ((schema.Fields.GetValueOrDefault(name) ?? schema.AdditionalProperties) is { } field)
            {
                Prune(value, field, field.IsEmbeddedResource);
            }
            else if (!schema.PreservesUnknownFields)
            {
                HasPruned = isPruned = true;
                if (Unknown.Count < DocumentReader.ErrorCountMax)
                {
                    var nearest = schema.Fields.Count > SuggestedAmongMax ? null : Nearest.To(name, schema.Fields.Keys);
                    Unknown.Add(new(_path.ToString(), nearest));
                }
            }

            _path.Pop();
        }

        if (isPruned)
        {
            members.RemoveAll((name, _) =>
                !schema.Fields.ContainsKey(name) && schema.AdditionalProperties is null
                    && !(isResource && IsEnvelope(name)));
        }
    }

    private static bool IsEnvelope(string name) => name is "apiVersion" or "kind" or "metadata";
}
