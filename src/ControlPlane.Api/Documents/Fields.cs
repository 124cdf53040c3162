using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>
/// Extension methods that read and default document fields by path. A value of the wrong type counts as absent.
/// </summary>
public static class Fields
{
    /// <summary>Returns the node at a path, or null.</summary>
    public static JsonNode? At(this JsonNode? node, params ReadOnlySpan<string> path)
    {
        foreach (var name in path)
        {
            if (node is not JsonObject inner || !inner.TryGetPropertyValue(name, out node)) return null;
        }

        return node;
    }

    public static JsonObject? Object(this JsonNode? node, params ReadOnlySpan<string> path) =>
        node.At(path) as JsonObject;

    /// <summary>Returns the string at a path, or "" if it is absent. Kubernetes treats the two alike.</summary>
    public static string Text(this JsonNode? node, params ReadOnlySpan<string> path) => node.TextOrNull(path) ?? "";

    /// <summary>
    /// Like <see cref="Text"/>, but returns null if the field is absent, for the few fields where that differs from "".
    /// </summary>
    public static string? TextOrNull(this JsonNode? node, params ReadOnlySpan<string> path) =>
        node.At(path) is JsonValue value && value.GetValueKind() == JsonValueKind.String
            ? value.GetValue<string>() : null;

    /// <summary>Returns a string property of a JSON element, or null if it is absent.</summary>
    public static string? TextOrNull(this JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var text)
            && text.ValueKind == JsonValueKind.String
            ? text.GetString()
            : null;

    public static long? Number(this JsonNode? node, params ReadOnlySpan<string> path)
    {
        if (node.At(path) is not JsonValue value || value.GetValueKind() != JsonValueKind.Number) return null;
        if (value.TryGetValue<long>(out var number)) return number;
        if (value.TryGetValue<int>(out var small)) return small;
        return value.TryGetValue<JsonElement>(out var element) && element.TryGetInt64(out number) ? number : null;
    }

    public static bool? Flag(this JsonNode? node, params ReadOnlySpan<string> path) => node.At(path) is JsonValue value
        ? value.GetValueKind() switch
        {
            JsonValueKind.True => true,
            JsonValueKind.False => false,
            _ => null,
        }
        : null;

    /// <summary>Returns the objects in a list, skipping items of other types.</summary>
    public static IEnumerable<JsonObject> Items(this JsonNode? node, params ReadOnlySpan<string> path) =>
        node.At(path) is JsonArray list ? ObjectsOf(list) : [];

    private static IEnumerable<JsonObject> ObjectsOf(JsonArray list)
    {
        for (var index = 0; index < list.Count; index++)
        {
            if (list[index] is JsonObject item) yield return item;
        }
    }

    /// <summary>
    /// Returns the strings in a list such as <c>metadata.finalizers</c>, skipping items of other types.
    /// </summary>
    public static List<string> Texts(this JsonNode? node, params ReadOnlySpan<string> path)
    {
        var texts = new List<string>();
        foreach (var item in node.At(path) as JsonArray ?? [])
        {
            if (item is JsonValue value && value.GetValueKind() == JsonValueKind.String)
            {
                texts.Add(value.GetValue<string>());
            }
        }

        return texts;
    }

    /// <summary>Sets a list of strings, or removes the field if the list is empty.</summary>
    public static void SetTexts(this JsonObject node, string name, IReadOnlyCollection<string> texts)
    {
        if (texts.Count == 0) node.Remove(name);
        else node[name] = new JsonArray([.. texts.Select(text => (JsonNode)text)]);
    }

    public static int Count(this JsonNode? node, params ReadOnlySpan<string> path) => node.At(path) switch
    {
        JsonArray list => list.Count,
        JsonObject map => map.Count,
        _ => 0,
    };

    public static bool Has(this JsonObject node, string name) =>
        node.TryGetPropertyValue(name, out var value) && value is not null;

    /// <summary>Returns the document's metadata, creating it if it is absent.</summary>
    public static JsonObject Metadata(this JsonObject document) => document.ObjectOrNew("metadata");

    /// <summary>Returns the object with the given name, creating it if it is absent.</summary>
    public static JsonObject ObjectOrNew(this JsonObject node, string name)
    {
        if (node[name] is JsonObject there) return there;
        var made = new JsonObject();
        node[name] = made;
        return made;
    }

    /// <summary>Sets a status condition, replacing any condition of the same type.</summary>
    public static void SetCondition(this JsonObject document, JsonObject condition)
    {
        var status = document.ObjectOrNew("status");
        if (status["conditions"] is not JsonArray conditions) status["conditions"] = conditions = [];
        var index = conditions.ToList().FindIndex(known => known.Text("type") == condition.Text("type"));
        if (index < 0) conditions.Add((JsonNode)condition);
        else conditions[index] = condition;
    }

    public static void Default(this JsonObject node, string name, JsonNode value)
    {
        if (!node.Has(name)) node[name] = value;
    }

    /// <summary>
    /// Like <see cref="Default"/>, but also replaces an empty string, as Kubernetes does for enum fields.
    /// </summary>
    public static void DefaultText(this JsonObject node, string name, string value)
    {
        if (!node.Has(name) || node.Text(name) == "") node[name] = value;
    }

    /// <summary>Copies a field from another document, or removes it if the source lacks it.</summary>
    public static void Restore(this JsonObject node, string name, JsonObject source)
    {
        if (source.TryGetPropertyValue(name, out var value)) node[name] = value?.DeepClone();
        else node.Remove(name);
    }

    /// <summary>Formats a value as JSON for an error message.</summary>
    public static string Show(JsonNode? value) => value is null ? "null" : value.ToJsonString(ShowOptions);

    public static bool TryGetTime(this JsonNode? node, out DateTimeOffset time, params ReadOnlySpan<string> path)
    {
        time = default;
        return Timestamps.TryParse(node.Text(path), out time);
    }

    public static bool TryGetText(
        this JsonNode? node, [NotNullWhen(true)] out string? text, params ReadOnlySpan<string> path)
    {
        text = node.Text(path);
        return text.Length > 0;
    }

    private static readonly JsonSerializerOptions ShowOptions =
        new() { Encoder = System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
}
