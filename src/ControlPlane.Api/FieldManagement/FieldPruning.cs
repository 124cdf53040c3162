using System.Text.Json.Nodes;

namespace ControlPlane.Api.FieldManagement;

/// <summary>Lists the fields of a value, and removes those that a manager has stopped applying.</summary>
internal static class FieldPruning
{
    /// <summary>Returns the fields that a manager owns by applying a value.</summary>
    /// <param name="isMember">Whether the value's own path is a member even if the value has parts.</param>
    public static FieldSet FieldsOf(FieldType type, JsonNode? value, bool isMember = false)
    {
        if (type.IsLeaf(value) || value is null or JsonObject { Count: 0 }) return FieldSet.Leaf;
        var children = new List<FieldSet.Child>();
        if (value is JsonArray list)
        {
            foreach (var (key, items) in ListItems.ByElement(type, list))
            {
                children.Add(new(key, items.Count > 1 ? FieldSet.Leaf : FieldsOf(type.Element!, items.First, true)));
            }
        }
        else
        {
            foreach (var (name, inner) in (JsonObject)value)
            {
                var (key, innerType) = type.Field(name);
                var fields = FieldsOf(innerType, inner, isMember: !type.Members.ContainsKey(name));
                if (!fields.IsEmpty) children.Add(new(key, fields));
            }
        }

        return FieldSet.Of(isMember, children);
    }

    /// <summary>Removes what a manager applied last time, unless some manager still owns it or a part of it.</summary>
    /// <param name="previous">The fields of the manager's last apply.</param>
    /// <param name="owned">The fields of all managers, including those of this apply.</param>
    public static JsonObject Prune(FieldType type, JsonObject merged, FieldSet previous, FieldSet owned)
    {
        if (previous.Except(owned).IsEmpty) return merged;
        previous = WithParents(type, previous);
        var all = Present(merged);
        var kept = Present(Without(type, merged, previous)).Union(WithParents(type, owned));
        // Removing a list item or a map also removes its parts, so look at what is left. Fields that nobody ever
        // owned, such as defaults, stay as long as their parent does.
        var left = Present(Without(type, merged, all.Except(kept)));
        return Without(type, merged, all.Except(left).Intersect(previous)) as JsonObject ?? [];

        FieldSet Present(JsonNode? value) => WithParents(type, FieldsOf(type, value));
    }

    /// <summary>Replaces the parts of fields that a schema change has made atomic with the fields themselves.</summary>
    public static FieldSet CollapseAtomic(FieldType type, FieldSet fields)
    {
        if (type.IsAtomic) return fields.Children.IsEmpty ? fields : FieldSet.Leaf;
        return fields.Select(
            fields.IsMember, type, static (child, type) => CollapseAtomic(type.TypeAt(child.Key), child.Set));
    }

    // Makes every declared field a member if one of its descendants is.
    private static FieldSet WithParents(FieldType type, FieldSet fields, bool isDeclared = false) =>
        fields.Select(fields.IsMember || isDeclared, type, static (child, type) => child.Set.Children.IsEmpty
            ? child.Set
            : WithParents(type.TypeAt(child.Key), child.Set, type.MemberAt(child.Key) is not null));

    // Returns a copy without the given fields. A map or list that loses all its parts becomes null.
    private static JsonNode? Without(FieldType type, JsonNode? value, FieldSet fields)
    {
        if (fields.Children.IsEmpty || type.IsLeaf(value) || value is null) return value?.DeepClone();
        if (value is JsonArray list)
        {
            var items = new JsonArray();
            foreach (var item in list)
            {
                var removed = fields[PathElements.OfItem(type, item)];
                if (!removed.IsMember) items.Add(Without(type.Element!, item, removed));
            }

            return items.Count == 0 ? null : items;
        }

        var map = new JsonObject();
        foreach (var (name, inner) in (JsonObject)value)
        {
            var (key, innerType) = type.Field(name);
            if (!fields[key].IsMember) map[name] = Without(innerType, inner, fields[key]);
        }

        return map.Count == 0 ? null : map;
    }
}
