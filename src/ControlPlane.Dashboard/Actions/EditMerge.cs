using System.Text.Json.Nodes;

namespace ControlPlane.Dashboard.Actions;

/// <summary>Repeats a user's edit on an object that others may have changed meanwhile. Pure.</summary>
internal sealed class EditMerge
{
    // The fields that can identify a list's items, by precedence. A custom kind rarely declares one.
    private static readonly string[] ItemKeys =
        ["mountPath", "devicePath", "name", "containerPort", "port", "ip", "host", "path", "key", "type"];

    private readonly List<string> _conflicts = [];

    private EditMerge()
    {
    }

    /// <returns>
    /// <paramref name="current"/> with the edit, and the paths that both sides have changed to different values.
    /// </returns>
    public static (JsonObject Merged, IReadOnlyList<string> Conflicts) Of(
        JsonObject before, JsonObject after, JsonObject current)
    {
        var merge = new EditMerge();
        return (merge.Fields(before, after, current, ""), merge._conflicts);
    }

    private JsonNode? Value(JsonNode? before, JsonNode? after, JsonNode? current, string path)
    {
        if (JsonNode.DeepEquals(before, after) || JsonNode.DeepEquals(after, current)) return current?.DeepClone();
        if (JsonNode.DeepEquals(before, current)) return after?.DeepClone();
        JsonNode?[] all = [before, after, current];
        if (all.All(node => node is null or JsonObject))
        {
            var fields = Fields(before?.AsObject() ?? [], after?.AsObject() ?? [], current?.AsObject() ?? [], path);
            return fields.Count == 0 && (after is null || current is null) ? null : fields;
        }

        if (all.All(node => node is null or JsonArray)
            && Array.Find(ItemKeys, key => all.All(list => Identifies(key, list))) is { } itemKey)
        {
            return Items(Index(before, itemKey), Index(after, itemKey), Index(current, itemKey), path);
        }

        _conflicts.Add(path);
        return current?.DeepClone();
    }

    private JsonObject Fields(JsonObject before, JsonObject after, JsonObject current, string path)
    {
        var merged = new JsonObject();
        foreach (var name in current.Concat(after).Concat(before).Select(field => field.Key).Distinct())
        {
            var inner = path == "" ? name : $"{path}.{name}";
            if (Value(before[name], after[name], current[name], inner) is { } value) merged[name] = value;
        }

        return merged;
    }

    private JsonArray Items(OrderedDictionary<string, JsonNode> before, OrderedDictionary<string, JsonNode> after,
        OrderedDictionary<string, JsonNode> current, string path)
    {
        // The side that has reordered the items decides their order. The other's new items follow their predecessors.
        var isReordered = !after.Keys.Where(before.ContainsKey).SequenceEqual(before.Keys.Where(after.ContainsKey));
        var order = (isReordered ? after : current).Keys.ToList();
        var position = 0;
        foreach (var key in (isReordered ? current : after).Keys)
        {
            if (!order.Contains(key)) order.Insert(position, key);
            position = order.IndexOf(key) + 1;
        }

        var merged = new JsonArray();
        foreach (var key in order)
        {
            var old = before.GetValueOrDefault(key);
            var mine = after.GetValueOrDefault(key);
            var theirs = current.GetValueOrDefault(key);

            // One side has removed an item that the other has changed. Half of it would be wrong for both.
            var isRemoved = old is not null && (mine is null || theirs is null);
            if (isRemoved && !JsonNode.DeepEquals(old, mine ?? theirs)) _conflicts.Add($"{path}[{key}]");
            else if (Value(old, mine, theirs, $"{path}[{key}]") is { } item) merged.Add(item);
        }

        return merged;
    }

    private static bool Identifies(string key, JsonNode? list)
    {
        var values = (list?.AsArray() ?? []).Select(item => ((item as JsonObject)?[key] as JsonValue)?.ToString());
        return !values.Contains(null) && values.Distinct().Count() == values.Count();
    }

    private static OrderedDictionary<string, JsonNode> Index(JsonNode? list, string key) =>
        new((list?.AsArray() ?? []).Select(item => KeyValuePair.Create(item![key]!.ToString(), item)));
}
