using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace ControlPlane.Images;

/// <summary>
/// Reads a list leniently: <c>null</c> is an empty list, null items are skipped, and a single string is a list of one,
/// as in Docker's <c>Cmd</c>.
/// </summary>
internal sealed class LenientListConverter<T> : JsonConverter<ImmutableArray<T>> where T : class
{
    public override ImmutableArray<T> Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        if (reader.TokenType == JsonTokenType.Null) return [];
        if (reader.TokenType == JsonTokenType.String && reader.GetString() is T single) return [single];
        if (reader.TokenType != JsonTokenType.StartArray) throw new JsonException("expected a list");
        var items = ImmutableArray.CreateBuilder<T>();
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            if (JsonSerializer.Deserialize(ref reader, ItemType(options)) is { } item) items.Add(item);
        }

        return items.ToImmutable();
    }

    public override void Write(Utf8JsonWriter writer, ImmutableArray<T> value, JsonSerializerOptions options)
    {
        writer.WriteStartArray();
        foreach (var item in value.IsDefault ? [] : value) JsonSerializer.Serialize(writer, item, ItemType(options));
        writer.WriteEndArray();
    }

    private static JsonTypeInfo<T> ItemType(JsonSerializerOptions options) =>
        (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T));
}

/// <summary>Reads a set of strings in Go's form, an object whose values are ignored: <c>{"/data": {}}</c>.</summary>
internal sealed class KeySetConverter : JsonConverter<ImmutableArray<string>>
{
    public override ImmutableArray<string> Read(
        ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        JsonElement.ParseValue(ref reader) is { ValueKind: JsonValueKind.Object } set
            ? [.. set.EnumerateObject().Select(key => key.Name).Distinct().Order(StringComparer.Ordinal)] : [];

    public override void Write(Utf8JsonWriter writer, ImmutableArray<string> value, JsonSerializerOptions options)
    {
        writer.WriteStartObject();
        foreach (var key in value)
        {
            writer.WriteStartObject(key);
            writer.WriteEndObject();
        }

        writer.WriteEndObject();
    }
}
