using System.Text.Json;
using System.Text.Json.Serialization;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Views;

/// <summary>
/// Converts a <c>metav1.Time</c>, such as <c>2026-01-02T03:04:05Z</c>. Null and "" are read as the zero time.
/// </summary>
public sealed class TimeConverter : JsonConverter<DateTimeOffset>
{
    public override bool HandleNull => true;

    public override DateTimeOffset Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        ReadTime(ref reader);

    public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) =>
        writer.WriteStringValue(Timestamps.Format(value));

    internal static DateTimeOffset ReadTime(ref Utf8JsonReader reader)
    {
        if (reader.TokenType == JsonTokenType.Null) return default;
        var text = reader.GetString();
        if (string.IsNullOrEmpty(text)) return default;
        return Timestamps.TryParse(text, out var time)
            ? time
            : throw new JsonException($"\"{text}\" is not a time such as 2026-01-02T03:04:05Z");
    }
}

/// <summary>
/// Converts a <c>metav1.MicroTime</c>. Like <see cref="TimeConverter"/>, but with six fractional digits.
/// </summary>
public sealed class MicroTimeConverter : JsonConverter<DateTimeOffset>
{
    public override DateTimeOffset Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        TimeConverter.ReadTime(ref reader);

    public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) =>
        writer.WriteStringValue(Timestamps.FormatMicro(value));
}
