using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>Removes many members of a document at once, in time proportional to its size. Removed one by one, each
/// moves all that stand behind it, and a request of a few megabytes keeps a processor busy for minutes.</summary>
internal static class Pruning
{
    // So few are moved faster than they are added anew.
    private const int FewMembers = 16;

    /// <summary>Removes the members for which <paramref name="isLeaving"/> is true; the others keep their
    /// order.</summary>
    public static void RemoveAll(this JsonObject members, Func<string, JsonNode?, bool> isLeaving)
    {
        if (members.Count <= FewMembers)
        {
            for (var index = members.Count - 1; index >= 0; index--)
            {
                var (name, value) = members.GetAt(index);
                if (isLeaving(name, value)) members.RemoveAt(index);
            }

            return;
        }

        var kept = new List<KeyValuePair<string, JsonNode?>>(members.Count);
        foreach (var member in members)
        {
            if (!isLeaving(member.Key, member.Value)) kept.Add(member);
        }

        if (kept.Count == members.Count) return;
        members.Clear();
        foreach (var (name, value) in kept) members.Add(name, value);
    }

    /// <summary>Removes the elements for which <paramref name="isLeaving"/> is true; the others keep their
    /// order.</summary>
    public static void RemoveEach(this JsonArray items, Func<JsonNode?, bool> isLeaving)
    {
        var kept = new List<JsonNode?>(items.Count);
        foreach (var item in items)
        {
            if (!isLeaving(item)) kept.Add(item);
        }

        if (kept.Count == items.Count) return;
        items.Clear();
        foreach (var item in kept) items.Add(item);
    }
}
