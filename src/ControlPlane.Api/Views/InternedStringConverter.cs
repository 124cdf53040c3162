using System.Text.Json;
using System.Text.Json.Serialization;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Views;

/// <summary>Interns the strings of views through <see cref="SharedTexts"/>.</summary>
internal sealed class InternedStringConverter : JsonConverter<string>
{
    public override string? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        // GetString returns null for a JSON null and throws for other non-string tokens.
        return reader.TokenType == JsonTokenType.String ? SharedTexts.Read(ref reader) : reader.GetString();
    }

    public override string ReadAsPropertyName(
        ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => SharedTexts.Read(ref reader);

    public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value);

    public override void WriteAsPropertyName(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
        writer.WritePropertyName(value);
}
