using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using MessagePack;

namespace ControlPlane.ApiServer.Live;

/// <summary>Reads and writes the types of <see cref="HubJson"/> as MessagePack maps with the same keys.</summary>
internal static class MessagePackValues
{
    /// <summary>Reads an argument, which is a map of scalars.</summary>
    /// <exception cref="JsonException">A value has the wrong type.</exception>
    public static object? Read(ref MessagePackReader reader, Type type)
    {
        if (reader.TryReadNil()) return null;
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer);
        json.WriteStartObject();
        for (var left = reader.ReadMapHeader(); left > 0; left--)
        {
            json.WritePropertyName(reader.ReadString() ?? "");
            var kind = reader.NextMessagePackType;
            if (reader.TryReadNil()) json.WriteNullValue();
            else if (kind == MessagePackType.String) json.WriteStringValue(reader.ReadString());
            else if (kind == MessagePackType.Integer) json.WriteNumberValue(reader.ReadInt64());
            else if (kind == MessagePackType.Boolean) json.WriteBooleanValue(reader.ReadBoolean());
            else
            {
                // No known key accepts a list.
                Skip(ref reader);
                json.WriteRawValue("[]"u8);
            }
        }

        json.WriteEndObject();
        json.Flush();
        return JsonSerializer.Deserialize(buffer.WrittenSpan, MetadataOf(type));
    }

    public static void Write(ref MessagePackWriter writer, object? value)
    {
        switch (value)
        {
            case null or LiveObject { Json.IsEmpty: true }:
                writer.WriteNil();
                break;
            case string text:
                writer.Write(text);
                break;
            case bool flag:
                writer.Write(flag);
                break;
            case LiveObject item:
                writer.WriteString(item.Json.Span);
                break;
            case IReadOnlyCollection<object> items:
                writer.WriteArrayHeader(items.Count);
                foreach (var item in items) Write(ref writer, item);
                break;
            default:
                var properties = MetadataOf(value.GetType()).Properties;
                writer.WriteMapHeader(properties.Count);
                foreach (var property in properties)
                {
                    writer.Write(property.Name);
                    Write(ref writer, property.Get!(value));
                }

                break;
        }
    }

    /// <summary>Skips a value without recursion, because the client chooses its depth.</summary>
    public static void Skip(ref MessagePackReader reader)
    {
        for (var left = 1L; left > 0; left--)
        {
            if (reader.NextMessagePackType == MessagePackType.Array) left += reader.ReadArrayHeader();
            else if (reader.NextMessagePackType == MessagePackType.Map) left += 2L * reader.ReadMapHeader();
            else reader.Skip();
        }
    }

    private static JsonTypeInfo MetadataOf(Type type) =>
        HubJson.Default.GetTypeInfo(type) is { Kind: JsonTypeInfoKind.Object } metadata ? metadata
        : throw new NotSupportedException($"{type} has no MessagePack form; add it to HubJson or MessagePackValues");
}
