using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Patches;

/// <summary>
/// JSON Merge Patch (RFC 7386): objects are merged, null deletes a field, and any other value replaces it.
/// </summary>
public static class MergePatch
{
    /// <summary>Returns the patched document. Neither argument is modified.</summary>
    public static JsonObject Apply(JsonObject document, JsonObject patch)
    {
        var result = (JsonObject)document.DeepClone();
        MergeInto(result, patch);
        return result;
    }

    /// <summary>Returns the patch that transforms one object into another.</summary>
    public static JsonObject Between(JsonObject before, JsonObject after)
    {
        var patch = new JsonObject();
        foreach (var (name, value) in after)
        {
            var old = before[name];
            if (JsonNode.DeepEquals(old, value)) continue;
            patch[name] = old is JsonObject oldObject && value is JsonObject newObject
                ? Between(oldObject, newObject)
                : value?.DeepClone();
        }

        foreach (var (name, _) in before)
        {
            if (!after.ContainsKey(name)) patch[name] = null;
        }

        return patch;
    }

    private static void MergeInto(JsonObject target, JsonObject patch)
    {
        HashSet<string>? removed = null;
        foreach (var (name, value) in patch)
        {
            switch (value)
            {
                case null:
                    (removed ??= new(StringComparer.Ordinal)).Add(name);
                    break;
                case JsonObject members:
                    // Merge into a new object too, so that nested nulls are dropped.
                    if (target[name] is not JsonObject inner) target[name] = inner = [];
                    MergeInto(inner, members);
                    break;
                default:
                    target[name] = value.DeepClone();
                    break;
            }
        }

        if (removed is not null) target.RemoveAll((name, _) => removed.Contains(name));
    }
}
