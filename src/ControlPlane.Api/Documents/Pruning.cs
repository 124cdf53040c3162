using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>
/// Removes many members from a document in linear time. Removing them one at a time is quadratic, so a request of a few
/// megabytes could use minutes of CPU.
/// </summary>
internal static class Pruning
{
    // Up to this size, removing in place is faster than rebuilding the object.
    private const int FewMembers = 16;

    /// <summary>
    /// Removes the members that match <paramref name="predicate"/>, preserving the order of the rest.
    /// </summary>
    public static void RemoveAll(this JsonObject members, Func<string, JsonNode?, bool> predicate)
    {
        if (members.Count <= FewMembers)
        {
            for (var index = members.Count - 1; index >= 0; index--)
            {
                var (name, value) = members.GetAt(index);
                if (predicate(name, value)) members.RemoveAt(index);
            }

            return;
        }

        var kept = new List<KeyValuePair<string, JsonNode?>>(members.Count);
        foreach (var member in members)
        {
            if (!predicate(member.Key, member.Value)) kept.Add(member);
        }

        if (kept.Count == members.Count) return;
        members.Clear();
        foreach (var (name, value) in kept) members.Add(name, value);
    }

    /// <summary>
    /// Removes the elements that match <paramref name="predicate"/>, preserving the order of the rest.
    /// </summary>
    public static void RemoveEach(this JsonArray items, Func<JsonNode?, bool> predicate)
    {
        var kept = new List<JsonNode?>(items.Count);
        foreach (var item in items)
        {
            if (!predicate(item)) kept.Add(item);
        }

        if (kept.Count == items.Count) return;
        items.Clear();
        foreach (var item in kept) items.Add(item);
    }
}
