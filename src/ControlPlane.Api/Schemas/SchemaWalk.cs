using System.Collections.Frozen;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Schemas;

/// <summary>Visits the objects of a document together with their schema types, parents first.</summary>
internal static class SchemaWalk
{
    // Kubernetes stores these without validating them.
    private static readonly FrozenSet<(string? Type, string Field)> Unvalidated = new (string?, string)[]
    {
        ("io.k8s.api.autoscaling.v2.MetricIdentifier", "selector"),
        ("io.k8s.api.core.v1.PersistentVolumeClaim", "status"),
    }.ToFrozenSet();

    /// <summary>Skips <c>metadata</c>, which has its own rules, and the document's <c>status</c>.</summary>
    public static void Visit(ObjectCheck check, SchemaNode schema, Action<ObjectCheck, SchemaNode> visitor)
    {
        visitor(check, schema);
        for (var i = 0; i < check.Value.Count; i++)
        {
            var (name, node) = check.Value.GetAt(i);
            if (node is null or JsonValue || !schema.Fields.TryGetValue(name, out var field)) continue;
            var type = field.Node.Element?.Node ?? field.Node;
            if (type.Type != SchemaType.Object || name == "metadata") continue;
            if ((name == "status" && check.Parent is null) || Unvalidated.Contains((schema.Name, name))) continue;
            switch (field.Node.Type)
            {
                case SchemaType.Array:
                    foreach (var item in check.Items(name)) Visit(item, type, visitor);
                    break;
                case SchemaType.Map when node is JsonObject entries:
                    foreach (var (key, entry) in entries)
                    {
                        if (entry is JsonObject value) Visit(check.Alias((name, key), value), type, visitor);
                    }

                    break;
                case SchemaType.Object when check.Child(name) is { } child:
                    Visit(child, type, visitor);
                    break;
            }
        }
    }
}
