using System.Runtime.InteropServices;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.FieldManagement;

/// <summary>The items of a list map or set that have the same path element. There is usually one.</summary>
/// <param name="Duplicates">All items if there are several; otherwise null.</param>
internal readonly record struct ListItems(int Count, JsonNode? First, List<JsonNode?>? Duplicates)
{
    /// <summary>The item, or <see cref="FieldType.Absent"/> if there are none or several.</summary>
    public JsonNode? Single => Count == 1 ? First : FieldType.Absent;

    public static Dictionary<string, ListItems> ByElement(FieldType type, JsonArray? list)
    {
        var groups = new Dictionary<string, ListItems>(list?.Count ?? 0, StringComparer.Ordinal);
        for (var i = 0; i < list?.Count; i++)
        {
            var key = PathElements.OfItem(type, list[i]);
            ref var group = ref CollectionsMarshal.GetValueRefOrAddDefault(groups, key, out var exists);
            group = exists
                ? new(group.Count + 1, group.First, group.Duplicates ?? [group.First])
                : new(1, list[i], null);
            group.Duplicates?.Add(list[i]);
        }

        return groups;
    }
}
