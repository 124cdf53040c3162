using System.Collections.Frozen;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Facts;

namespace ControlPlane.Api.OpenApi;

/// <summary>The texts of <c>kubectl explain</c>: one line of our own for each type and field that people look up, from
/// <c>descriptions.json</c>. There, <c>""</c> is the type itself, and <c>"*"</c> stands for every kind that does not
/// say it better.</summary>
internal static class FieldDescriptions
{
    private const string EveryKind = "*";

    private static readonly FrozenDictionary<string, JsonElement> Types = Read();

    /// <summary>The description of a field that every kind has, such as <c>apiVersion</c>, or null.</summary>
    public static string? OfEveryKind(string field) => Types[EveryKind].TextOrNull(field);

    /// <summary>Adds descriptions to a type's schema, which is changed in place.</summary>
    /// <param name="name">The type's name in the facts.</param>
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
