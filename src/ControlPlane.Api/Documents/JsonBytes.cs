using System.ComponentModel;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Documents;

/// <summary>Serializes JSON values without reflection, which a native binary lacks.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static partial class JsonBytes
{
    /// <summary>Returns compact UTF-8 JSON.</summary>
    public static byte[] Of(JsonNode? value) => JsonSerializer.SerializeToUtf8Bytes(value, Metadata.Default.JsonNode!);

    /// <inheritdoc cref="Of(JsonNode)"/>
    public static byte[] Of(JsonElement value) =>
        JsonSerializer.SerializeToUtf8Bytes(value, Metadata.Default.JsonElement);

    [JsonSerializable(typeof(JsonNode))]
    [JsonSerializable(typeof(JsonElement))]
    private sealed partial class Metadata : JsonSerializerContext;
}
