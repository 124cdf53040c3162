using System.Text.Json;
using System.Text.Json.Serialization;
using MessagePack;
using MessagePack.Formatters;

namespace ControlPlane.ApiServer.Live;

/// <summary>An event of the hub's <c>Watch</c> method.</summary>
/// <param name="Type">
/// <c>ADDED</c>, <c>MODIFIED</c>, <c>DELETED</c>, or <c>BOOKMARK</c>, which marks the end of the snapshot.
/// </param>
/// <param name="ResourceVersion">The revision to resume after, which may precede the object's own.</param>
/// <param name="Object">The object as the REST API returns it. Empty for a bookmark.</param>
[MessagePackObject]
public sealed record LiveEvent(
    [property: Key("type")] string Type,
    [property: Key("resourceVersion")] string ResourceVersion,
    [property: Key("object")] LiveObject Object);

/// <summary>
/// An object in a hub message, as JSON bytes shared by all watchers. The JSON protocol sends it as an object. The
/// MessagePack protocol sends it as a JSON string, because only the client knows its type.
/// </summary>
[JsonConverter(typeof(JsonForm))]
[MessagePackFormatter(typeof(MessagePackForm))]
public readonly record struct LiveObject(ReadOnlyMemory<byte> Json)
{
    public static readonly LiveObject None;

    public sealed class JsonForm : JsonConverter<LiveObject>
    {
        public override LiveObject Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            if (reader.TokenType == JsonTokenType.Null) return None;
            using var document = JsonDocument.ParseValue(ref reader);
            return new LiveObject(JsonBytes.Of(document.RootElement));
        }

        public override void Write(Utf8JsonWriter writer, LiveObject value, JsonSerializerOptions options)
        {
            if (value.Json.IsEmpty) writer.WriteNullValue();
            else writer.WriteRawValue(value.Json.Span, skipInputValidation: true);
        }
    }

    public sealed class MessagePackForm : IMessagePackFormatter<LiveObject>
    {
        public LiveObject Deserialize(ref MessagePackReader reader, MessagePackSerializerOptions options) =>
            reader.TryReadNil() ? None : new LiveObject(System.Text.Encoding.UTF8.GetBytes(reader.ReadString() ?? ""));

        public void Serialize(ref MessagePackWriter writer, LiveObject value, MessagePackSerializerOptions options)
        {
            if (value.Json.IsEmpty) writer.WriteNil();
            else writer.WriteString(value.Json.Span);
        }
    }
}
