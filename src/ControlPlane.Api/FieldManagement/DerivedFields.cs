using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// Keeps a value that the server derived from a manifest from outliving its source (ADR 275): a Secret's <c>data</c>
/// from <c>stringData</c>, the alias <c>serviceAccount</c>, and every default that depends on another field.
/// </summary>
internal static class DerivedFields
{
    /// <summary>Returns false for kinds without derived values, and those in which they are immutable.</summary>
    public static bool AppliesTo(ResourceDescriptor resource) =>
        resource is { Custom: null, QualifiedName: not ("pods" or "jobs.batch") }
        && SchemaCatalog.BuiltIn.NameOf(resource.Kind) is not null;

    /// <summary>
    /// Removes the values that were derived from one manifest, and that its successor neither sets nor derives. A value
    /// that another writer has changed stays. The document needs defaulting afterwards.
    /// </summary>
    /// <param name="before">The previous manifest. It may be invalid, and is not modified.</param>
    /// <param name="after">The new manifest. It may be invalid, and is not modified.</param>
    /// <param name="document">The stored object, into which <paramref name="after"/> has been merged.</param>
    public static void RemoveStale(
        ResourceDescriptor resource, JsonObject before, JsonObject after, JsonObject document)
    {
        if (!AppliesTo(resource)) return;
        Visit(FieldTypes.Of(resource), Declaration.Of(before, resource), Declaration.Of(after, resource), document);
    }

    private static void Visit(FieldType type, Declaration before, Declaration after, JsonObject document)
    {
        if (before.Defaulted is not JsonObject derived) return;
        foreach (var (name, value) in derived)
        {
            var fieldType = type.Field(name).Type;
            var was = before.Field(name);
            var now = after.Field(name);
            if (JsonNode.DeepEquals(value, now.Defaulted)) continue;
            switch (document[name])
            {
                case JsonObject { Count: 0 } when was.Written is not null:
                    // Nothing in it was derived, and another writer may have set it.
                    break;
                case JsonObject fields when !fieldType.IsAtomic:
                    Visit(fieldType, was, now, fields);
                    if (now.Written is null && fields.Count == 0) document.Remove(name);
                    break;
                case JsonArray items when !fieldType.IsAtomic && !fieldType.Keys.IsEmpty:
                    VisitItems(fieldType, was, now, items);
                    break;
                case { } stored when was.Written is null && now.Written is null && JsonNode.DeepEquals(stored, value):
                    document.Remove(name);
                    break;
            }
        }
    }

    private static void VisitItems(FieldType list, Declaration before, Declaration after, JsonArray items)
    {
        var previous = before.Items(list);
        var next = after.Items(list);
        foreach (var item in items.OfType<JsonObject>())
        {
            var key = PathElements.OfItem(list, item);
            if (previous.TryGetValue(key, out var was) && next.TryGetValue(key, out var now))
            {
                Visit(list.Element!, was, now, item);
            }
        }
    }

    /// <summary>A part of a manifest, as written and with its defaults. Null where it is absent.</summary>
    private readonly record struct Declaration(JsonNode? Written, JsonNode? Defaulted)
    {
        public static Declaration Of(JsonObject manifest, ResourceDescriptor resource)
        {
            var written = manifest.WithoutNulls();
            CanonicalForm.Apply(written, resource);
            var defaulted = (JsonObject)written.DeepClone();
            KindTable.RulesOf(resource).Default(defaulted);
            return new(written, defaulted);
        }

        public Declaration Field(string name) => new(Written.At(name), Defaulted.At(name));

        // Defaulting keeps the length and order of a list that was written.
        public Dictionary<string, Declaration> Items(FieldType list)
        {
            var items = new Dictionary<string, Declaration>();
            foreach (var (written, defaulted) in (Written as JsonArray ?? []).Zip(Defaulted as JsonArray ?? []))
            {
                items.TryAdd(PathElements.OfItem(list, defaulted), new(written, defaulted));
            }

            return items;
        }
    }
}
