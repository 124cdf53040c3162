using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Views;

/// <summary>An integer or a string, such as a port number or name, or a count or percentage.</summary>
/// <param name="Text">Null if the value is an integer.</param>
[JsonConverter(typeof(IntOrStringConverter))]
public readonly record struct IntOrString(int Number, string? Text)
{
    public static implicit operator IntOrString(int number) => new(number, null);

    public static implicit operator IntOrString(string text) => new(0, text);

    /// <summary>
    /// Returns the integer, or the percentage of a total. A string that is not a percentage yields 0.
    /// </summary>
    public int CountOf(int whole, bool roundsUp)
    {
        if (Text is null) return Number;
        if (!int.TryParse(Text.AsSpan().TrimEnd('%'), NumberStyles.None, CultureInfo.InvariantCulture, out var percent))
        {
            return 0;
        }

        var scaled = (long)percent * whole;
        return (int)Math.Min(int.MaxValue, (roundsUp ? scaled + 99 : scaled) / 100);
    }

    public override string ToString() => Text ?? Number.ToString(CultureInfo.InvariantCulture);
}

/// <summary>Preserves whether the value is a JSON number or a string.</summary>
public sealed class IntOrStringConverter : JsonConverter<IntOrString>
{
    public override IntOrString Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.TokenType == JsonTokenType.Number
            ? reader.GetInt32()
            : reader.GetString() ?? throw new JsonException("neither a number nor a string");

    public override void Write(Utf8JsonWriter writer, IntOrString value, JsonSerializerOptions options)
    {
        if (value.Text is { } text) writer.WriteStringValue(text);
        else writer.WriteNumberValue(value.Number);
    }
}
