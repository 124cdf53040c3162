using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// The steps of a field path in the <c>FieldsV1</c> format: <c>f:name</c> for a field, <c>k:{"port":80}</c> for an
/// item of a list map and <c>v:"a"</c> for an item of a set. They are canonical, so they compare as strings.
/// </summary>
internal static class PathElements
{
    public static string OfField(string name) => "f:" + name;

    /// <summary>Returns the element that identifies an item of a list map or set.</summary>
    public static string OfItem(FieldType list, JsonNode? item)
    {
        if (list.Keys.IsEmpty) return "v:" + GoJson.Write(item);
        var text = new StringBuilder("k:{", 48);
        foreach (var name in list.Keys)
        {
            if (KeyValue(list, item, name) is not { } value) continue;
            if (text[^1] != '{') text.Append(',');
            GoJson.WriteString(name, text);
            GoJson.Write(value, text.Append(':'));
        }

        return text.Append('}').ToString();
    }

    /// <summary>Returns the value of an item's key field, its default, or null.</summary>
    public static JsonNode? KeyValue(FieldType list, JsonNode? item, string name) =>
        item.At(name) ?? list.Element!.Members.GetValueOrDefault(name)?.Default;

    /// <summary>Returns the canonical form of an element that a client sent, or null if it is malformed.</summary>
    public static string? Normalize(string element) => element switch
    {
        ['f' or 'i', ':', ..] => element,
        ['k', ':', .. var json] when EmbeddedJson.Read(json) is JsonObject key => "k:" + GoJson.Write(key),
        ['v', ':', .. var json] when EmbeddedJson.Read(json) is { } value => "v:" + GoJson.Write(value),
        _ => null,
    };

    /// <summary>Formats an element for a message: <c>.name</c>, <c>[port=80]</c> or <c>[="a"]</c>.</summary>
    public static string Display(string element) => element switch
    {
        ['f', ':', .. var name] => "." + name,
        ['k', ':', .. var json] when EmbeddedJson.Read(json) is JsonObject key =>
            $"[{string.Join(',', key.Select(field => $"{field.Key}={Fields.Show(field.Value)}"))}]",
        ['v', ':', .. var json] => $"[={json}]",
        _ => $"[{element}]",
    };
}
