using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;

namespace ControlPlane.Api.Schemas;

/// <summary>A single-pass JSON parser that detects duplicate keys and reports errors with a line and column.</summary>
/// <param name="duplicates">Receives the path of each duplicate key.</param>
/// <param name="expectedKind">The kind to name in error messages, or null.</param>
/// <param name="messagePrefix">The prefix of error messages.</param>
internal sealed class JsonDocumentParser(
    ICollection<string> duplicates, string? expectedKind, string messagePrefix = "the object provided is unrecognized")
{
    // The maximum length of the input quoted in an error message.
    private const int ExcerptLengthMax = 80;

    private readonly FieldPath _path = new();

    // Each duplicate path is reported only once.
    private readonly HashSet<string> _repeated = new(StringComparer.Ordinal);

    public JsonObject ParseObject(ReadOnlySpan<byte> utf8)
    {
        var node = ParseAny(utf8);
        if (node is JsonObject document) return document;
        throw Reject($"json: cannot unmarshal {Describe(node)} into an object: send one object, starting with '{{'");
    }

    public JsonNode? ParseAny(ReadOnlySpan<byte> utf8)
    {
        if (utf8.StartsWith(Encoding.UTF8.Preamble)) utf8 = utf8[Encoding.UTF8.Preamble.Length..];
        var reader = new Utf8JsonReader(utf8, new JsonReaderOptions { MaxDepth = DocumentReader.DepthMax });
        EnforceValueLimit(utf8);
        try
        {
            reader.Read();
            var node = Node(ref reader);
            // Throws unless only whitespace follows.
            reader.Read();
            return node;
        }
        catch (JsonException error)
        {
            throw Reject(
                $"json parse error: {Reason(error, utf8, reader.CurrentDepth)}{Position(error)}{Excerpt(utf8)}");
        }
        catch (InvalidOperationException)
        {
            // Utf8JsonReader throws this for a string with an invalid encoding.
            throw Reject($"json parse error: a string near byte {reader.TokenStartIndex} is not valid UTF-8 or has"
                + " an unpaired surrogate");
        }
    }

    // Count values before allocating any node. A bare reader is 50 times faster and does not allocate.
    public static void EnforceValueLimit(ReadOnlySpan<byte> utf8)
    {
        // Each value takes at least two bytes, including its separator.
        if (utf8.Length / 2 < DocumentReader.ValueCountMax) return;
        var reader = new Utf8JsonReader(utf8, new JsonReaderOptions { MaxDepth = DocumentReader.DepthMax });
        var count = 0;
        try
        {
            while (count <= DocumentReader.ValueCountMax && reader.Read())
            {
                if (reader.TokenType
                    is not (JsonTokenType.PropertyName or JsonTokenType.EndObject or JsonTokenType.EndArray))
                {
                    count++;
                }
            }
        }
        catch (JsonException)
        {
            // The parser hits the same error and reports its position.
            return;
        }

        if (count > DocumentReader.ValueCountMax)
        {
            throw ApiErrors.TooLarge($"the body holds more than {DocumentReader.ValueCountMax} values; split it up");
        }
    }

    private JsonNode? Node(ref Utf8JsonReader reader)
    {
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                return Object(ref reader);
            case JsonTokenType.StartArray:
                return Array(ref reader);
            case JsonTokenType.String:
                return JsonValue.Create(reader.GetString()!);
            case JsonTokenType.True:
                return JsonValue.Create(true);
            case JsonTokenType.False:
                return JsonValue.Create(false);
            case JsonTokenType.Null:
                return null;
            default:
                if (reader.TryGetInt64(out var number)) return JsonNumbers.Create(number);
                // Keep the original digits, for error messages and so that free-form fields lose no precision.
                return JsonValue.Create(JsonElement.ParseValue(ref reader));
        }
    }

    private JsonObject Object(ref Utf8JsonReader reader)
    {
        var result = new JsonObject();
        while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
        {
            var name = SharedTexts.Read(ref reader);
            reader.Read();
            _path.Push(name);
            var value = Node(ref reader);
            if (!result.TryAdd(name, value))
            {
                if (_repeated.Count < DocumentReader.ErrorCountMax && _path.ToString() is var path
                    && _repeated.Add(path))
                {
                    duplicates.Add(path);
                    // Move the field to the position of the duplicate, where it is reported.
                    result.Remove(name);
                }

                result[name] = value;
            }

            _path.Pop();
        }

        return result;
    }

    private JsonArray Array(ref Utf8JsonReader reader)
    {
        var result = new JsonArray();
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            _path.Push(result.Count);
            result.Add(Node(ref reader));
            _path.Pop();
        }

        return result;
    }

    private ApiException Reject(string problem) => ApiErrors.BadRequest(expectedKind is null
        ? $"{messagePrefix}: {problem}"
        : $"{messagePrefix} (must be of type {expectedKind}): couldn't get version/kind; {problem}");

    private static string Reason(JsonException error, ReadOnlySpan<byte> utf8, int depth)
    {
        if (depth >= DocumentReader.DepthMax) return $"nested more than {DocumentReader.DepthMax} levels deep";
        if (Offset(error, utf8) >= utf8.TrimEnd(" \t\r\n"u8).Length) return "unexpected end of JSON input";
        // Strip the position from the reader's message, because Position formats it separately.
        var place = error.Message.IndexOf(" LineNumber:", StringComparison.Ordinal);
        return (place < 0 ? error.Message : error.Message[..place]).TrimEnd('.');
    }

    private static string Position(JsonException error) =>
        $" at line {(error.LineNumber ?? 0) + 1}, column {(error.BytePositionInLine ?? 0) + 1}";

    private static long Offset(JsonException error, ReadOnlySpan<byte> utf8)
    {
        var lineStart = 0;
        for (var line = error.LineNumber ?? 0; line > 0; line--) lineStart += utf8[lineStart..].IndexOf((byte)'\n') + 1;
        return lineStart + (error.BytePositionInLine ?? 0);
    }

    private static string Excerpt(ReadOnlySpan<byte> utf8)
    {
        var text = Encoding.UTF8.GetString(utf8[..Math.Min(utf8.Length, ExcerptLengthMax)]);
        return utf8.Length > ExcerptLengthMax ? $" ({text}…)" : $" ({text})";
    }

    private static string Describe(JsonNode? node) => node?.GetValueKind() switch
    {
        null => "null",
        JsonValueKind.Array => "array",
        JsonValueKind.String => "string",
        JsonValueKind.True or JsonValueKind.False => "bool",
        _ => "number",
    };
}
