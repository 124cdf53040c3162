using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Patches;

/// <summary>
/// Merges lists in strategic merge patches. Objects are matched by merge key, and scalars by value. The patch's order
/// takes precedence. Elements that the patch omits keep their original relative positions.
/// </summary>
internal static class StrategicListMerge
{
    /// <summary>Merges a patch into a list. Both arguments are consumed and must not be used afterwards.</summary>
    public static JsonArray Merge(JsonArray original, JsonArray patch, SchemaField field)
    {
        var key = field.PatchMergeKey;
        if (key is null) return MergeValues(original, patch);
        var changes = new List<JsonObject>();
        var isReplaced = false;
        var deleted = new HashSet<string>(StringComparer.Ordinal);
        foreach (var node in patch.ToList())
        {
            if (node is not JsonObject element)
            {
                throw ApiErrors.BadRequest(
                    $"invalid patch format of list {field.Name}: its elements must be objects with a \"{key}\"");
            }

            switch (element.TextOrNull(StrategicMergePatch.PatchDirective))
            {
                case null when element.ContainsKey(StrategicMergePatch.PatchDirective):
                    throw UnknownDirective(element);
                case null:
                    RequireKey(element, key);
                    changes.Add(element);
                    break;
                case "delete":
                    deleted.Add(RequireKey(element, key));
                    break;
                case "replace":
                    isReplaced = true;
                    // A lone {$patch: replace} element applies to the whole list.
                    element.Remove(StrategicMergePatch.PatchDirective);
                    if (element.Count > 0) changes.Add(element);
                    break;
                case "merge":
                    element.Remove(StrategicMergePatch.PatchDirective);
                    RequireKey(element, key);
                    changes.Add(element);
                    break;
                default:
                    throw UnknownDirective(element);
            }
        }

        patch.Clear();
        if (isReplaced) return new([.. changes.Select(StrategicMergePatch.StripDirectives)]);
        return MergeElements(original, changes, deleted, key, field);
    }

    /// <summary>
    /// Sorts the elements by <paramref name="order"/>. Unlisted elements stay as close as possible to their positions
    /// in <paramref name="before"/>.
    /// </summary>
    public static JsonArray Arrange(JsonArray merged, JsonArray order, JsonArray before, string? key)
    {
        var elements = merged.Select(element => (KeyOf(element, key), element)).ToList();
        merged.Clear();
        return Arrange(elements, Ranks(order, key), Ranks(before, key), merged);
    }

    /// <summary>Checks that the patched elements appear in the order list, in the same order.</summary>
    public static void RequireOrder(JsonArray changes, JsonArray order, string? key, string directive)
    {
        var ranks = Ranks(order, key);
        var last = -1;
        foreach (var change in changes)
        {
            if (change is JsonObject element && element.ContainsKey(StrategicMergePatch.PatchDirective)) continue;
            if (ranks.TryGetValue(KeyOf(change, key), out var rank) && rank > last)
            {
                last = rank;
                continue;
            }

            throw ApiErrors.BadRequest($"the order in patch list doesn't match {directive} list:"
                + $" {KeyOf(change, key)} is missing or out of order");
        }
    }

    /// <summary>Returns a comparison key that is equal for equal values.</summary>
    public static string ComparisonKey(JsonNode? node) =>
        node.TextOrNull() is { } text ? $"\"{text}\"" : node?.ToJsonString() ?? "null";

    private static JsonArray MergeElements(JsonArray original, List<JsonObject> changes, HashSet<string> deleted,
        string key, SchemaField field)
    {
        var elements = original.Select(element => (Key: KeyOf(element, key), Node: element))
            .Where(element => !deleted.Contains(element.Key)).ToList();
        original.Clear();
        var indexes = new Dictionary<string, int>(StringComparer.Ordinal);
        for (var i = 0; i < elements.Count; i++) indexes.TryAdd(elements[i].Key, i);
        var before = new Dictionary<string, int>(indexes);
        var order = new Dictionary<string, int>(changes.Count);
        foreach (var change in changes)
        {
            var elementKey = KeyOf(change, key);
            order.TryAdd(elementKey, order.Count);
            if (indexes.TryGetValue(elementKey, out var place))
            {
                elements[place] = (elementKey,
                    StrategicMergePatch.Merge((JsonObject)elements[place].Node!, change, field.Node.Element!.Node));
            }
            else
            {
                indexes.Add(elementKey, elements.Count);
                elements.Add((elementKey, StrategicMergePatch.StripDirectives(change)));
            }
        }

        return Arrange(elements, order, before, []);
    }

    /// <param name="list">An empty list that receives the elements.</param>
    private static JsonArray Arrange(List<(string Key, JsonNode? Node)> elements,
        Dictionary<string, int> order, Dictionary<string, int> before, JsonArray list)
    {
        var named = elements.Where(element => order.ContainsKey(element.Key))
            .OrderBy(element => order[element.Key]).ToList();
        var others = elements.Where(element => !order.ContainsKey(element.Key))
            .OrderBy(element => before.GetValueOrDefault(element.Key, int.MaxValue)).ToList();
        var i = 0;
        var j = 0;
        while (i < others.Count || j < named.Count)
        {
            list.Add(j == named.Count || (i < others.Count && WasBefore(others[i].Key, named[j].Key))
                ? others[i++].Node : named[j++].Node);
        }

        return list;

        bool WasBefore(string other, string name) =>
            before.TryGetValue(other, out var left) && before.TryGetValue(name, out var right) && left < right;
    }

    private static JsonArray MergeValues(JsonArray original, JsonArray patch)
    {
        var before = (JsonArray)original.DeepClone();
        var order = (JsonArray)patch.DeepClone();
        var seen = new HashSet<string>(StringComparer.Ordinal);
        var both = original.Concat(patch).Where(value => seen.Add(ComparisonKey(value))).ToList();
        original.Clear();
        patch.Clear();
        return Arrange(new([.. both]), order, before, null);
    }

    // If an element appears twice, its first position counts.
    private static Dictionary<string, int> Ranks(JsonArray list, string? key)
    {
        var ranks = new Dictionary<string, int>(StringComparer.Ordinal);
        for (var i = 0; i < list.Count; i++) ranks.TryAdd(KeyOf(list[i], key), i);
        return ranks;
    }

    private static string KeyOf(JsonNode? element, string? key) =>
        ComparisonKey(key is not null && element is JsonObject members ? members[key] : element);

    private static string RequireKey(JsonObject element, string key) => element[key] is { } value
        ? ComparisonKey(value)
        : throw ApiErrors.BadRequest(
            $"map: {Excerpt.Of(element.ToJsonString(), 120)} does not contain declared merge key: {key}");

    private static ApiException UnknownDirective(JsonObject element) =>
        ApiErrors.BadRequest("unknown patch type found: $patch is"
            + $" {ComparisonKey(element[StrategicMergePatch.PatchDirective])}: use replace, delete or merge");
}
