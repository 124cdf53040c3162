using System.Text.Json.Nodes;

namespace ControlPlane.Api.Control;

/// <summary>
/// Keeps the fields of list items that a record does not declare. A merge patch replaces a list as a whole, so a status
/// patch that was computed from the record alone would drop them.
/// </summary>
internal static class UndeclaredFields
{
    // The fields that identify a list item, in order of preference. Otherwise the record's first field does.
    private static readonly string[] ItemKeys = ["type", "name", "id"];

    /// <summary>Returns a status patch with the undeclared fields of the stored list items added.</summary>
    public static PlanStep.Patch Preserve(PlanStep.Patch patch, IKnownObjects known)
    {
        if (patch.Body["status"] is not { } status || known.Find(patch.Key) is not { } stored) return patch;
        var body = (JsonObject)patch.Body.DeepClone();
        body["status"] = Merge(status, patch.ViewedStatus, stored.ToDocument()["status"], isInList: false);
        return patch with { Body = body, ViewedStatus = null };
    }

    private static JsonNode? Merge(JsonNode? desired, JsonNode? viewed, JsonNode? stored, bool isInList) =>
        (desired, viewed, stored) switch
        {
            (JsonObject fields, JsonObject seen, JsonObject all) => MergeObject(fields, seen, all, isInList),
            (JsonArray items, JsonArray seen, JsonArray all) when seen.Count == all.Count =>
                MergeList(items, seen, all),
            _ => desired?.DeepClone(),
        };

    private static JsonObject MergeObject(JsonObject desired, JsonObject viewed, JsonObject stored, bool isInList)
    {
        var merged = new JsonObject();
        foreach (var (name, value) in desired) merged[name] = Merge(value, viewed[name], stored[name], isInList);
        if (!isInList) return merged;
        foreach (var (name, value) in stored)
        {
            if (!viewed.ContainsKey(name) && !desired.ContainsKey(name)) merged[name] = value?.DeepClone();
        }

        return merged;
    }

    private static JsonArray MergeList(JsonArray desired, JsonArray viewed, JsonArray stored)
    {
        var unmatched = Enumerable.Range(0, viewed.Count).ToList();
        // Match unchanged items first, so that a changed item with the same key cannot take their fields.
        var unchanged = desired.Select(item => Match(old => JsonNode.DeepEquals(old, item))).ToList();
        return
        [
            .. desired.Select((item, i) => (unchanged[i] ?? Match(old => HaveSameKey(old, item))) is { } index
                ? Merge(item, viewed[index], stored[index], isInList: true)
                : item?.DeepClone()),
        ];

        int? Match(Func<JsonNode?, bool> isSame)
        {
            var at = unmatched.FindIndex(index => isSame(viewed[index]));
            if (at < 0) return null;
            var found = unmatched[at];
            unmatched.RemoveAt(at);
            return found;
        }
    }

    private static bool HaveSameKey(JsonNode? old, JsonNode? item)
    {
        if (old is not JsonObject before || item is not JsonObject { Count: > 0 } after) return false;
        var key = ItemKeys.FirstOrDefault(after.ContainsKey) ?? after.GetAt(0).Key;
        return JsonNode.DeepEquals(before[key], after[key]);
    }
}
