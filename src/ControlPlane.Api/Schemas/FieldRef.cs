using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Schemas;

/// <summary>
/// Selects a part of an object: a field (<c>"ports"</c>), a list item (<c>("ports", 0)</c>), a map entry
/// (<c>("limits", "cpu")</c>) or the object itself (<c>""</c>).
/// </summary>
internal readonly struct FieldRef(string name, int index, string? key)
{
    public static implicit operator FieldRef(string name) => new(name, -1, null);

    public static implicit operator FieldRef((string List, int Index) item) => new(item.List, item.Index, null);

    public static implicit operator FieldRef((string Map, string Key) entry) => new(entry.Map, -1, entry.Key);

    /// <summary>Returns the selected value, or null if it is absent.</summary>
    public JsonNode? ValueIn(JsonObject owner)
    {
        if (key is not null) return owner.At(name, key);
        if (index >= 0) return (owner[name] as JsonArray)?.ElementAtOrDefault(index);
        return name.Length == 0 ? owner : owner[name];
    }

    public override string ToString()
    {
        if (key is not null) return $"{name}[{key}]";
        return index >= 0 ? string.Create(CultureInfo.InvariantCulture, $"{name}[{index}]") : name;
    }
}
