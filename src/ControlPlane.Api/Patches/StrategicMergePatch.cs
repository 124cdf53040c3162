using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Patches;

/// <summary>
/// Strategic merge patch: a merge patch that also merges the lists that the schema marks as mergeable.
/// </summary>
/// <remarks>
/// Supported directives: <c>$patch: replace</c> replaces an object, <c>$patch: delete</c> deletes an object or list
/// element, <c>$retainKeys</c> drops all unlisted fields, <c>$setElementOrder/list</c> orders a list, and
/// <c>$deleteFromPrimitiveList/list</c> removes values from a list.
/// </remarks>
internal static class StrategicMergePatch
{
    public const string PatchDirective = "$patch";
    private const string RetainKeysDirective = "$retainKeys";
    private const string SetElementOrderPrefix = "$setElementOrder/";
    private const string DeleteFromPrimitiveListPrefix = "$deleteFromPrimitiveList/";

    public static JsonObject Apply(JsonObject document, JsonObject patch, SchemaNode schema) =>
        Merge((JsonObject)document.DeepClone(), (JsonObject)patch.DeepClone(), schema);

    /// <summary>Merges a patch into a target. Both arguments are consumed and must not be used afterwards.</summary>
    public static JsonObject Merge(JsonObject target, JsonObject patch, SchemaNode? schema)
    {
        if (patch.TryGetPropertyValue(PatchDirective, out var directive))
        {
            patch.Remove(PatchDirective);
            switch (directive.TextOrNull())
            {
                case "replace":
                    return (JsonObject)StripDirectives(patch);
                case "delete":
                    return [];
                case "merge":
                    break;
                default:
                    throw ApiErrors.BadRequest("unknown patch type found: $patch is"
                        + $" {directive?.ToJsonString() ?? "null"}: use replace, delete or merge");
            }
        }

        RetainKeys(target, patch);
        var changes = patch.ToList();
        var merged = changes.Exists(change => IsDirective(change.Key))
            ? MergeOrderedLists(target, patch, schema) : null;
        // Detaches all values from their parent at once.
        patch.Clear();
        HashSet<string>? removed = null;
        foreach (var (name, value) in changes)
        {
            if (name.StartsWith(DeleteFromPrimitiveListPrefix, StringComparison.Ordinal))
            {
                DeleteFromPrimitiveList(target, name, value);
            }
            else if (IsDirective(name) || merged?.Contains(name) == true) continue;
            else if (value is null) (removed ??= new(StringComparer.Ordinal)).Add(name);
            else MergeField(target, name, value, FieldOf(schema, name));
        }

        if (removed is not null) target.RemoveAll((name, _) => removed.Contains(name));

        return target;
    }

    /// <summary>
    /// Prepares a patch value that has nothing to merge into by removing directives, nulls and deletion markers.
    /// </summary>
    public static JsonNode StripDirectives(JsonNode value)
    {
        switch (value)
        {
            case JsonObject members:
                members.RemoveAll((name, member) => member is null || IsDirective(name));
                for (var index = 0; index < members.Count; index++) StripDirectives(members.GetAt(index).Value!);
                return members;
            case JsonArray items:
                items.RemoveEach(element =>
                    element is JsonObject item && item.TryGetPropertyValue(PatchDirective, out var directive)
                    && directive.TextOrNull() is "delete" or "replace" && item.Count <= 2);
                foreach (var element in items)
                {
                    if (element is not null) StripDirectives(element);
                }

                return items;
            default:
                return value;
        }
    }

    private static void MergeField(JsonObject target, string name, JsonNode value, SchemaField? field)
    {
        switch (target[name], value)
        {
            case (JsonObject inner, JsonObject members):
                var merged = Merge(inner, members, field?.Node);
                if (!ReferenceEquals(merged, inner)) target[name] = merged;
                break;
            case (JsonArray list, JsonArray elements) when field is { IsPatchMerged: true }:
                target[name] = StrategicListMerge.Merge((JsonArray)Detached(list), elements, field);
                break;
            default:
                target[name] = StripDirectives(value);
                break;
        }
    }

    private static void RetainKeys(JsonObject target, JsonObject patch)
    {
        if (!patch.TryGetPropertyValue(RetainKeysDirective, out var node)) return;
        if (node is not JsonArray list)
        {
            throw ApiErrors.BadRequest(
                $"invalid patch format of {RetainKeysDirective}: it must be a list of field names");
        }

        var kept = list.Texts().ToHashSet(StringComparer.Ordinal);
        foreach (var (name, value) in patch)
        {
            if (value is not null && !IsDirective(name) && !kept.Contains(name))
            {
                throw ApiErrors.BadRequest($"invalid patch format of {RetainKeysDirective}: the patch sets"
                    + $" \"{name}\", which is not in the list");
            }
        }

        target.RemoveAll((name, _) => !kept.Contains(name));
    }

    // Returns the names of the lists that it merged.
    private static HashSet<string> MergeOrderedLists(JsonObject target, JsonObject patch, SchemaNode? schema)
    {
        var done = new HashSet<string>(StringComparer.Ordinal);
        foreach (var directive in patch.Select(member => member.Key)
            .Where(key => key.StartsWith(SetElementOrderPrefix, StringComparison.Ordinal)).ToList())
        {
            var name = directive[SetElementOrderPrefix.Length..];
            if (patch[directive] is not JsonArray order)
            {
                throw ApiErrors.BadRequest($"invalid patch format of {directive}: it must be a list");
            }

            var field = FieldOf(schema, name);
            var original = target[name] as JsonArray;
            var changes = patch[name] as JsonArray;
            if (changes is null && patch.ContainsKey(name)) continue;
            if (original is null && changes is null) continue;
            done.Add(name);
            if (changes is not null) StrategicListMerge.RequireOrder(changes, order, field?.PatchMergeKey, directive);
            var before = original is null ? [] : (JsonArray)original.DeepClone();
            MergeOrdered(target, name, original, changes, field);
            if (field is null || target[name] is not JsonArray merged) continue;
            target[name] = StrategicListMerge.Arrange((JsonArray)Detached(merged), order, before, field.PatchMergeKey);
        }

        return done;
    }

    private static void MergeOrdered(JsonObject target, string name, JsonArray? original, JsonArray? changes,
        SchemaField? field)
    {
        if (changes is null) return;
        changes = (JsonArray)changes.DeepClone();
        if (original is null) target[name] = StripDirectives(changes);
        else if (field is { IsPatchMerged: true })
        {
            target[name] = StrategicListMerge.Merge((JsonArray)Detached(original), changes, field);
        }
        else target[name] = StripDirectives(changes);
    }

    private static void DeleteFromPrimitiveList(JsonObject target, string directive, JsonNode? value)
    {
        var name = directive[DeleteFromPrimitiveListPrefix.Length..];
        if (value is not JsonArray deleted)
        {
            throw ApiErrors.BadRequest($"invalid patch format of {directive}: it must be a list of values");
        }

        if (target[name] is not JsonArray list) return;
        var gone = deleted.Select(StrategicListMerge.ComparisonKey).ToHashSet(StringComparer.Ordinal);
        list.RemoveEach(value => gone.Contains(StrategicListMerge.ComparisonKey(value)));
    }

    private static bool IsDirective(string name) =>
        name is PatchDirective or RetainKeysDirective
        || name.StartsWith(SetElementOrderPrefix, StringComparison.Ordinal)
        || name.StartsWith(DeleteFromPrimitiveListPrefix, StringComparison.Ordinal);

    private static SchemaField? FieldOf(SchemaNode? schema, string name) => schema?.Type switch
    {
        SchemaType.Object => schema.Fields.GetValueOrDefault(name),
        SchemaType.Map => schema.Element,
        _ => null,
    };

    // Detaches a value from its object, because a JsonNode can have only one parent.
    private static JsonNode Detached(JsonNode node)
    {
        if (node.Parent is JsonObject members) members[node.GetPropertyName()] = null;
        return node;
    }
}
