using System.Collections.Frozen;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Facts;

namespace ControlPlane.Api.OpenApi;

/// <summary>
/// The one-line descriptions that <c>kubectl explain</c> shows for common types and fields, from
/// <c>descriptions.json</c>. In that file, the field <c>""</c> describes the type itself, and the type <c>"*"</c> holds
/// fallbacks for every kind.
/// </summary>
internal static class FieldDescriptions
{
    private const string EveryKind = "*";

    private static readonly FrozenDictionary<string, JsonElement> Types = Read();

    /// <summary>Returns the description of a field that every kind has, such as <c>apiVersion</c>, or null.</summary>
    public static string? OfEveryKind(string field) => Types[EveryKind].TextOrNull(field);

    /// <summary>Adds descriptions to a type's schema, in place.</summary>
    /// <param name="name">The type's name in the schema catalog.</param>
    public static void AddTo(JsonObject schema, string name)
    {
        Types.TryGetValue(name, out var own);
        var isKind = schema.ContainsKey("x-kubernetes-group-version-kind");
        if (own.TextOrNull("") is { } about) schema.Insert(0, "description", about);
        foreach (var (field, node) in schema["properties"] as JsonObject ?? [])
        {
            var text = own.TextOrNull(field) ?? (isKind ? OfEveryKind(field) : null);
            if (text is not null) (node as JsonObject)?.Insert(0, "description", text);
        }
    }

    private static FrozenDictionary<string, JsonElement> Read() =>
        JsonElement.Parse(EmbeddedFacts.Read("descriptions.json")).EnumerateObject()
            .ToFrozenDictionary(type => type.Name, type => type.Value, StringComparer.Ordinal);
}
