using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.FieldManagement;

/// <summary>Applies <see cref="DerivedFields"/> to a server-side apply, which stores no previous manifest.</summary>
internal static class OwnedFields
{
    /// <summary>Removes from the result of an apply what was derived from fields that it changes or omits.</summary>
    /// <param name="ownedBefore">The fields of all managers before the apply.</param>
    /// <param name="ownedAfter">The same after it.</param>
    public static void RemoveStale(
        ResourceDescriptor resource, JsonObject live, FieldSet ownedBefore, JsonObject merged, FieldSet ownedAfter)
    {
        var type = FieldTypes.Of(resource);
        var before = Extract(type, live, ownedBefore) as JsonObject ?? [];
        var after = Extract(type, merged, ownedAfter) as JsonObject ?? [];
        if (resource.QualifiedName == "secrets") RemoveSecretKeys(merged, ownedBefore, ownedAfter);
        else if (!JsonNode.DeepEquals(before, after)) DerivedFields.RemoveStale(resource, before, after, merged);
    }

    // An applier owns keys of stringData, which is never stored.
    private static void RemoveSecretKeys(JsonObject secret, FieldSet ownedBefore, FieldSet ownedAfter)
    {
        var plain = PathElements.OfField("stringData");
        var remaining = ownedAfter[plain].Union(ownedAfter[PathElements.OfField("data")]);
        secret.Object("data")?.RemoveAll((name, _) =>
            ownedBefore[plain][PathElements.OfField(name)].IsMember && !remaining[PathElements.OfField(name)].IsMember);
    }

    // Returns a copy of the given fields, or null if the value has none of them.
    private static JsonNode? Extract(FieldType type, JsonNode? value, FieldSet fields)
    {
        if (fields.IsEmpty || value is null) return null;
        if (type.IsLeaf(value) || value is JsonObject { Count: 0 }) return value.DeepClone();
        if (value is JsonArray list)
        {
            var items = list.Select(item => Extract(type.Element!, item, fields[PathElements.OfItem(type, item)]));
            return new JsonArray([.. items.Where(item => item is not null)]);
        }

        var map = new JsonObject();
        foreach (var (name, inner) in (JsonObject)value)
        {
            var (key, innerType) = type.Field(name);
            if (Extract(innerType, inner, fields[key]) is { } owned) map[name] = owned;
        }

        return map.Count == 0 ? null : map;
    }
}
