using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>Creates and reads integers in documents.</summary>
/// <remarks>
/// A <see cref="JsonValue"/> created from an <c>int</c> cannot be read as a <c>long</c>, and vice versa, but one parsed
/// from JSON can be read as both. Parsed documents therefore hold numbers as JSON elements, and <see cref="TryRead"/>
/// handles all three representations.
/// </remarks>
public static class JsonNumbers
{
    // Ports, counts and durations are usually small, so cache their elements to avoid parsing each one.
    private const int SharedCount = 1024;

    private static readonly JsonElement[] Shared = MakeShared();

    /// <summary>Creates a node that can be read as any integer type that is large enough.</summary>
    public static JsonValue Create(long number) => JsonValue.Create(Element(number))!;

    /// <summary>Creates a finite number with the digits that Go prints. An integer can be read as one.</summary>
    internal static JsonValue FromDouble(double number)
    {
        var digits = number.ToString("R", CultureInfo.InvariantCulture);
        if (double.IsInteger(number) && Math.Abs(number) < 1e21)
        {
            var exact = decimal.Parse(digits, NumberStyles.Float, CultureInfo.InvariantCulture);
            digits = exact.ToString("0", CultureInfo.InvariantCulture);
        }

        return JsonValue.Create(JsonElement.Parse(digits))!;
    }

    /// <summary>Reads an integer in any representation. Returns false for anything else, including fractions.</summary>
    public static bool TryRead(JsonNode? node, out long number)
    {
        number = 0;
        if (node is not JsonValue value) return false;
        if (value.TryGetValue(out number)) return true;
        if (!value.TryGetValue(out int small)) return false;
        number = small;
        return true;
    }

    private static JsonElement Element(long number)
    {
        if (number is >= 0 and < SharedCount) return Shared[number];
        Span<byte> digits = stackalloc byte[20];
        number.TryFormat(digits, out var digitCount, default, CultureInfo.InvariantCulture);
        var reader = new Utf8JsonReader(digits[..digitCount]);
        return JsonElement.ParseValue(ref reader);
    }

    private static JsonElement[] MakeShared()
    {
        var text = new StringBuilder("[0");
        for (var i = 1; i < SharedCount; i++) text.Append(CultureInfo.InvariantCulture, $",{i}");
        return [.. JsonElement.Parse(text.Append(']').ToString()).EnumerateArray()];
    }
}
