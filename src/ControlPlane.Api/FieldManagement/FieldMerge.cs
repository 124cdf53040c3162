using System.Text.Json.Nodes;

namespace ControlPlane.Api.FieldManagement;

/// <summary>Merges an applied configuration into a live object. The inputs are not modified.</summary>
internal static class FieldMerge
{
    /// <param name="live">The stored value, or <see cref="FieldType.Absent"/>.</param>
    /// <param name="applied">A validated value, or <see cref="FieldType.Absent"/>.</param>
    public static JsonNode? Merge(FieldType type, JsonNode? live, JsonNode? applied)
    {
        if (ReferenceEquals(applied, FieldType.Absent)) return live?.DeepClone();
        if (type.IsLeaf(applied) || type.IsLeaf(live) || FieldChanges.HasNoParts(live)) return applied?.DeepClone();
        if (FieldChanges.HasNoParts(applied)) return live!.DeepClone();
        return live is JsonArray items
            ? MergeLists(type, items, (JsonArray)applied!)
            : MergeMaps(type, (JsonObject)live!, (JsonObject)applied!);
    }

    /// <summary>Adds the implicit fields that are absent, in place, as decoding into a Go type does.</summary>
    public static void AddImplicit(FieldType type, JsonNode? value)
    {
        if (type.IsLeaf(value)) return;
        if (value is JsonArray items)
        {
            foreach (var item in items) AddImplicit(type.Element!, item);
        }

        if (value is not JsonObject map) return;
        foreach (var member in type.ImplicitMembers)
        {
            if (!map.ContainsKey(member.Name)) map[member.Name] = member.Default?.DeepClone();
        }

        foreach (var (name, inner) in map)
        {
            if (inner is JsonObject or JsonArray) AddImplicit(type.Field(name).Type, inner);
        }
    }

    private static JsonObject MergeMaps(FieldType type, JsonObject live, JsonObject applied)
    {
        var merged = new JsonObject();
        foreach (var (name, value) in live)
        {
            merged[name] = applied.TryGetPropertyValue(name, out var wanted)
                ? Merge(type.Field(name).Type, value, wanted)
                : value?.DeepClone();
        }

        foreach (var (name, value) in applied)
        {
            if (!live.ContainsKey(name)) merged[name] = value?.DeepClone();
        }

        return merged;
    }

    // Applied items keep the applied order. Other items keep their position relative to the items in both lists.
    private static JsonArray MergeLists(FieldType type, JsonArray live, JsonArray applied)
    {
        var liveItems = ListItems.ByElement(type, live);
        string[] liveKeys = [.. live.Select(item => PathElements.OfItem(type, item))];
        string[] appliedKeys = [.. applied.Select(item => PathElements.OfItem(type, item))];
        var appliedAt = appliedKeys.Index().ToDictionary(key => key.Item, key => key.Index, StringComparer.Ordinal);
        var shared = new Queue<string>(appliedKeys.Where(liveItems.ContainsKey));
        var merged = new JsonArray();
        var next = 0;
        foreach (var (index, key) in liveKeys.Index())
        {
            if (!appliedAt.TryGetValue(key, out var position)) merged.Add(live[index]?.DeepClone());
            else if (!shared.TryPeek(out var awaited))
            {
                // A duplicate of a merged item, which the next applied item replaces.
                AddApplied(Math.Min(next + 1, applied.Count));
            }
            else if (awaited == key) AddApplied(position + 1);
        }

        AddApplied(applied.Count);
        return merged;

        void AddApplied(int end)
        {
            for (; next < end; next++)
            {
                var items = liveItems.GetValueOrDefault(appliedKeys[next]);
                if (items.Count > 0) shared.Dequeue();
                merged.Add(Merge(type.Element!, items.Single, applied[next]));
            }
        }
    }
}
