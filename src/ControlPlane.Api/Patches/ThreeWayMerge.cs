using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Patches;

/// <summary>
/// The three-way merge used by <c>apply</c>. It sets the fields in the new configuration, removes those dropped since
/// the last one or set to null, and preserves fields set by other writers. Lists with a merge key are merged by
/// element, and other lists are replaced.
/// </summary>
public static class ThreeWayMerge
{
    /// <summary>Returns the merged document.</summary>
    /// <param name="original">The last applied configuration, or null.</param>
    /// <param name="modified">The new configuration.</param>
    /// <param name="current">The live object.</param>
    /// <param name="resource">Supplies the merge keys. Without a built-in schema, only objects are merged.</param>
    public static JsonObject Merge(
        JsonObject? original, JsonObject modified, JsonObject current, ResourceDescriptor resource)
    {
        var catalog = SchemaCatalog.BuiltIn;
        var node = catalog.NameOf(resource.Kind) is { } name ? catalog.Get(name) : null;
        return MergeObject(original, modified, current, node);
    }

    /// <summary>Returns the JSON merge patch from one document to another, which is empty if they are equal.</summary>
    public static JsonObject Difference(JsonObject from, JsonObject to)
    {
        var patch = new JsonObject();
        foreach (var (key, value) in to)
        {
            if (value is null) continue;
            var before = from[key];
            if (before is JsonObject left && value is JsonObject right)
            {
                var inner = Difference(left, right);
                if (inner.Count > 0) patch[key] = inner;
            }
            else if (!SameValue(before, value))
            {
                patch[key] = value.DeepClone();
            }
        }

        foreach (var (key, value) in from)
        {
            if (value is not null && to[key] is null) patch[key] = null;
        }

        return patch;
    }

    private static JsonObject MergeObject(
        JsonObject? original, JsonObject modified, JsonObject current, SchemaNode? node)
    {
        var merged = (JsonObject)current.DeepClone();
        foreach (var (key, value) in modified)
        {
            if (value is null)
            {
                // A bare `data:` is a placeholder for a map that others fill. What was applied before goes below.
                var isSharedMap = key is "data" or "binaryData" or "labels" or "annotations";
                if (current[key] is { } stored && !(isSharedMap && stored is JsonObject)) merged.Remove(key);
                continue;
            }

            var field = FieldOf(node, key);
            merged[key] = (value, current[key]) switch
            {
                (JsonObject inner, JsonObject existing) when field?.Node.IsAtomic != true =>
                    MergeObject(original?[key] as JsonObject, inner, Retained(existing, inner, field), field?.Node),
                (JsonArray items, JsonArray existing) when field is { IsPatchMerged: true } =>
                    MergeList(original?[key] as JsonArray, items, existing, field),
                // Equivalent representations, such as 1 and 1.0 or equal quantities, are not a change.
                (_, { } existing) when SameValue(existing, value) || SameQuantity(field, existing, value) =>
                    existing.DeepClone(),
                (JsonObject inner, _) => inner.WithoutNulls(),
                _ => value.DeepClone(),
            };
        }

        if (original is null) return merged;
        foreach (var (key, value) in original)
        {
            if (value is not null && modified[key] is null) merged.Remove(key);
        }

        return merged;
    }

    private static JsonArray MergeList(JsonArray? original, JsonArray modified, JsonArray current, SchemaField field)
    {
        Func<JsonNode?, string> keyOf = item => KeyOf(item, field);
        var wanted = modified.Select(keyOf).ToHashSet(StringComparer.Ordinal);
        var dropped = (original ?? []).Select(keyOf).Where(key => !wanted.Contains(key))
            .ToHashSet(StringComparer.Ordinal);
        var result = modified.Select(item =>
        {
            var key = keyOf(item);
            var existing = current.FirstOrDefault(one => keyOf(one) == key);
            var before = original?.FirstOrDefault(one => keyOf(one) == key);
            var merged = item is JsonObject fields && existing is JsonObject there
                ? MergeObject(before as JsonObject, fields, Retained(there, fields, field), field.Node.Element?.Node)
                : item?.DeepClone();
            return (key, merged);
        }).ToList();

        // An element added by another writer stays after the element that preceded it.
        var at = 0;
        foreach (var existing in current)
        {
            var key = keyOf(existing);
            var found = result.FindIndex(pair => pair.key == key);
            if (found >= 0) at = found + 1;
            else if (!dropped.Contains(key)) result.Insert(at++, (key, existing?.DeepClone()));
        }

        return [.. result.Select(pair => pair.merged)];
    }

    // A merge key alone can be ambiguous: port 53 may be listed for TCP and for UDP.
    private static string KeyOf(JsonNode? item, SchemaField list)
    {
        if (list.PatchMergeKey is not { } mergeKey) return item?.ToJsonString() ?? "null";
        var values = list.ListMapKeys.DefaultIfEmpty(mergeKey)
            .Select(name => item.At(name) ?? FieldOf(list.Node.Element?.Node, name)?.NewDefault());
        return string.Join(',', values.Select(value => value?.ToJsonString()));
    }

    // The fields of a union exclude each other. If the configuration picks another branch, the stored one goes.
    private static JsonObject Retained(JsonObject current, JsonObject modified, SchemaField? field)
    {
        if (field is not { RetainsKeys: true }) return current;
        var isSameBranch = modified.All(member => member.Value is null || member.Key switch
        {
            "type" => SameValue(current[member.Key], member.Value),
            _ => current.ContainsKey(member.Key),
        });
        if (isSameBranch) return current;
        var retained = (JsonObject)current.DeepClone();
        retained.RemoveAll((name, _) => !modified.ContainsKey(name));
        return retained;
    }

    private static SchemaField? FieldOf(SchemaNode? node, string key) => node switch
    {
        null => null,
        { Type: SchemaType.Map } => node.Element,
        _ => node.Fields.GetValueOrDefault(key),
    };

    // The server stores "500m" for 0.5.
    private static bool SameQuantity(SchemaField? field, JsonNode existing, JsonNode value) =>
        field?.Node.Type == SchemaType.Quantity
        && Quantity.TryParse(existing.ToString(), out var before) && Quantity.TryParse(value.ToString(), out var after)
            && before == after;

    private static bool SameValue(JsonNode? left, JsonNode? right)
    {
        if (JsonNode.DeepEquals(left, right)) return true;
        return left?.GetValueKind() == JsonValueKind.Number && right?.GetValueKind() == JsonValueKind.Number
            && left.AsValue().TryGetValue<double>(out var a)
                && right.AsValue().TryGetValue<double>(out var b) && a == b;
    }
}
