using System.Buffers;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Api.Views;

/// <summary>
/// Converts a map of resource names to quantities, preserving each quantity's original form. <c>cpu: 2</c> is read as
/// "2".
/// </summary>
public sealed class QuantityMapConverter : SharedPartConverter<IReadOnlyDictionary<string, string>>
{
    protected override IReadOnlyDictionary<string, string> Parse(
        ref Utf8JsonReader reader, JsonSerializerOptions options)
    {
        if (reader.TokenType != JsonTokenType.StartObject)
        {
            throw new JsonException("a map of quantities must be an object");
        }

        var map = new Dictionary<string, string>(StringComparer.Ordinal);
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var name = reader.GetString()!;
            reader.Read();
            map[name] = reader.TokenType switch
            {
                JsonTokenType.String => reader.GetString()!,
                JsonTokenType.Number =>
                    Encoding.UTF8.GetString(reader.HasValueSequence
                        ? reader.ValueSequence.ToArray()
                        : reader.ValueSpan),
                _ => throw new JsonException($"{name}: a quantity must be a string or a number"),
            };
        }

        return map;
    }

    public override void Write(Utf8JsonWriter writer, IReadOnlyDictionary<string, string> value,
        JsonSerializerOptions options)
    {
        writer.WriteStartObject();
        foreach (var (name, quantity) in value) writer.WriteString(name, quantity);
        writer.WriteEndObject();
    }
}
