using System.Text.Json.Nodes;
using Children = System.Collections.Generic.List<ControlPlane.Api.FieldManagement.FieldSet.Child>;

namespace ControlPlane.Api.FieldManagement;

/// <summary>The fields in which two versions of a value differ.</summary>
/// <param name="Changed">The fields that were added or modified.</param>
internal readonly record struct FieldChanges(FieldSet Changed, FieldSet Removed)
{
    private static readonly FieldChanges None = new(FieldSet.Empty, FieldSet.Empty);

    public bool IsEmpty => Changed.IsEmpty && Removed.IsEmpty;

    /// <summary>Compares two values. Equal parts allocate nothing.</summary>
    /// <param name="skipped">Fields to leave out, with their descendants.</param>
    /// <param name="hasImplicit">Whether absent implicit fields count as present with their zero value.</param>
    public static FieldChanges Between(
        FieldType type, JsonNode? before, JsonNode? after, FieldSet skipped, bool hasImplicit)
    {
        if (skipped.IsMember || ReferenceEquals(before, after)) return None;
        var isLeaf = type.IsLeaf(before) || type.IsLeaf(after);
        var oldParts = type.IsLeaf(before) ? null : before;
        var newParts = type.IsLeaf(after) ? null : after;
        var parts = default(Builder);
        if (oldParts is JsonObject || newParts is JsonObject)
        {
            CompareMaps(type, oldParts as JsonObject, newParts as JsonObject, skipped, hasImplicit, ref parts);
        }
        else if ((oldParts is JsonArray || newParts is JsonArray) && !JsonNode.DeepEquals(oldParts, newParts))
        {
            CompareLists(type, oldParts as JsonArray, newParts as JsonArray, hasImplicit, ref parts);
        }

        var isRemoved = ReferenceEquals(after, FieldType.Absent);
        var isChanged = ReferenceEquals(before, FieldType.Absent) || (!isRemoved
            && (isLeaf || (HasNoParts(before) && HasNoParts(after))) && !JsonNode.DeepEquals(before, after));
        return new(FieldSet.Of(isChanged, parts.Changed), FieldSet.Of(isRemoved, parts.Removed));
    }

    /// <summary>Whether a value is anything but a non-empty map or list.</summary>
    public static bool HasNoParts(JsonNode? value) =>
        value is not (JsonObject { Count: > 0 } or JsonArray { Count: > 0 });

    private static void CompareMaps(
        FieldType type, JsonObject? before, JsonObject? after, FieldSet skipped, bool hasImplicit, ref Builder parts)
    {
        for (var i = 0; i < after?.Count; i++) Compare(after.GetAt(i).Key, ref parts);
        for (var i = 0; i < before?.Count; i++)
        {
            var name = before.GetAt(i).Key;
            if (after?.ContainsKey(name) != true) Compare(name, ref parts);
        }

        if (!hasImplicit || (before is not null && after is not null)) return;
        foreach (var member in type.ImplicitMembers)
        {
            if (!(before ?? after)!.ContainsKey(member.Name)) Compare(member.Name, ref parts);
        }

        void Compare(string name, ref Builder parts)
        {
            var member = type.Members.GetValueOrDefault(name);
            var changes = Between(
                member?.Type ?? type.Element ?? FieldTypes.Atomic, ValueOf(before, name, member),
                ValueOf(after, name, member), member is null ? FieldSet.Empty : skipped[member.Key], hasImplicit);
            if (!changes.IsEmpty) parts.Add(member?.Key ?? PathElements.OfField(name), changes);
        }

        JsonNode? ValueOf(JsonObject? map, string name, FieldMember? member)
        {
            if (map is null) return FieldType.Absent;
            if (map.TryGetPropertyValue(name, out var value)) return value;
            return hasImplicit && member is { IsImplicit: true } ? member.Default : FieldType.Absent;
        }
    }

    private static void CompareLists(
        FieldType type, JsonArray? before, JsonArray? after, bool hasImplicit, ref Builder parts)
    {
        var oldItems = ListItems.ByElement(type, before);
        var newItems = ListItems.ByElement(type, after);
        foreach (var (key, items) in newItems) parts.Add(key, Compare(oldItems.GetValueOrDefault(key), items));
        foreach (var (key, items) in oldItems)
        {
            if (!newItems.ContainsKey(key)) parts.Add(key, Compare(items, default));
        }

        // Items with the same key are valid in some built-in lists. Together, they count as one leaf.
        FieldChanges Compare(ListItems old, ListItems now)
        {
            if (old.Count > 1 && now.Count > 1)
            {
                return old.Duplicates!.SequenceEqual(now.Duplicates!, EqualityComparer<JsonNode?>.Create(
                    JsonNode.DeepEquals)) ? None : new(FieldSet.Leaf, FieldSet.Empty);
            }

            var (changed, removed) = Between(type.Element!, old.Single, now.Single, FieldSet.Empty, hasImplicit);
            return new(
                now.Count > 1 ? changed.Union(FieldSet.Leaf) : changed,
                old.Count > 1 ? removed.Union(FieldSet.Leaf) : removed);
        }
    }

    private struct Builder
    {
        public Children? Changed { get; private set; }

        public Children? Removed { get; private set; }

        public void Add(string key, FieldChanges changes)
        {
            if (!changes.Changed.IsEmpty) (Changed ??= []).Add(new(key, changes.Changed));
            if (!changes.Removed.IsEmpty) (Removed ??= []).Add(new(key, changes.Removed));
        }
    }
}
