using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>Converts JSON values to CEL values.</summary>
internal static class JsonValues
{
    /// <returns>A <see cref="CelError"/> if the value has the wrong type.</returns>
    public static object? Read(JsonNode? node, CelType type)
    {
        if (node is null) return null;
        var value = type.Kind switch
        {
            CelKind.Object or CelKind.Map => node is JsonObject members ? MapValue.Of(members, type) : null,
            CelKind.List => node is JsonArray items ? ListValue.Of(items, type) : null,
            CelKind.Dyn => ReadAny(node),
            CelKind.Double => ReadNumber(node),
            CelKind.Int => JsonNumbers.TryRead(node, out var whole) ? whole : null,
            CelKind.Bool => node.GetValueKind() switch
            {
                JsonValueKind.True => true,
                JsonValueKind.False => false,
                _ => null,
            },
            _ => node.GetValueKind() == JsonValueKind.String ? ReadString(node.GetValue<string>(), type.Kind) : null,
        };
        return value ?? new CelError($"invalid data: expected {type}, got {Excerpt.Of(node.ToJsonString(), 60)}");
    }

    private static object? ReadAny(JsonNode node) => node switch
    {
        JsonObject members => MapValue.Of(members, CelType.Map(CelType.String, CelType.Dyn)),
        JsonArray items => ListValue.Of(items, CelType.List(CelType.Dyn)),
        _ => node.GetValueKind() switch
        {
            JsonValueKind.String => node.GetValue<string>(),
            JsonValueKind.True => true,
            JsonValueKind.False => false,
            _ => JsonNumbers.TryRead(node, out var whole) ? whole : ReadNumber(node),
        },
    };

    private static object? ReadNumber(JsonNode node) =>
        double.TryParse(node.ToJsonString(), CultureInfo.InvariantCulture, out var number) ? number : null;

    private static object? ReadString(string text, CelKind kind) => kind switch
    {
        CelKind.Bytes => Convert.TryFromBase64String(text, new byte[text.Length], out var byteCount)
            ? Convert.FromBase64String(text)[..byteCount]
            : null,
        CelKind.Duration => CelTimeFormat.TryReadSchemaDuration(text, out var duration) ? duration : null,
        CelKind.Timestamp => CelTimeFormat.TryReadTimestamp(text, out var time) ? time : null,
        _ => text,
    };
}
