using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Client.Yaml;

/// <summary>
/// Parses one or more concatenated JSON values. The YAML parser cannot be used, because it mishandles JSON's tabs,
/// escapes and long keys.
/// </summary>
internal static class JsonComposer
{
    /// <exception cref="JsonException">The input is not valid JSON.</exception>
    /// <exception cref="ManifestException">It has a comment, an invalid value, or two values for one key.</exception>
    public static List<(JsonNode Root, long Line)> Compose(byte[] utf8, string file)
    {
        var documents = new List<(JsonNode, long)>();
        var reader = new Utf8JsonReader(utf8, new JsonReaderOptions
        {
            AllowMultipleValues = true,
            MaxDepth = DocumentReader.DepthMax,
            CommentHandling = JsonCommentHandling.Allow,
        });
        // Count lines incrementally, because a file may contain a million small documents.
        var counted = 0;
        long line = 1;
        while (reader.Read())
        {
            var start = (int)reader.TokenStartIndex;
            line += utf8.AsSpan(counted, start - counted).Count((byte)'\n');
            counted = start;
            if (Value(ref reader, utf8, file) is { } root) documents.Add((root, line));
        }

        return documents;
    }

    private static JsonNode? Value(ref Utf8JsonReader reader, byte[] utf8, string file)
    {
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                var fields = new JsonObject();
                while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
                {
                    var start = reader.TokenStartIndex;
                    if (reader.TokenType == JsonTokenType.Comment) throw Comment(utf8, start, file);
                    var key = Text(ref reader, utf8, file);
                    reader.Read();
                    var value = Value(ref reader, utf8, file);
                    if (fields.TryAdd(key, value) || JsonNode.DeepEquals(fields[key], value)) continue;
                    throw At(utf8, start, file, $"key \"{key}\" is set twice in one object", "keep one of the two");
                }

                return fields;
            case JsonTokenType.StartArray:
                var items = new JsonArray();
                while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                {
                    items.Add(Value(ref reader, utf8, file));
                }

                return items;
            case JsonTokenType.String:
                return JsonValue.Create(Text(ref reader, utf8, file));
            case JsonTokenType.Number:
                if (reader.TryGetInt64(out var whole)) return JsonValue.Create(whole);
                if (reader.TryGetUInt64(out var large)) return JsonValue.Create(large);
                return reader.TryGetDouble(out var real) && double.IsFinite(real) ? JsonValue.Create(real) : throw At(
                    utf8, reader.TokenStartIndex, file, "the number is too large", "quote it if it is a string");
            case JsonTokenType.True:
                return JsonValue.Create(true);
            case JsonTokenType.False:
                return JsonValue.Create(false);
            case JsonTokenType.Comment:
                throw Comment(utf8, reader.TokenStartIndex, file);
            default:
                return null;
        }
    }

    private static string Text(ref Utf8JsonReader reader, byte[] utf8, string file)
    {
        try
        {
            return reader.GetString()!;
        }
        catch (InvalidOperationException)
        {
            throw At(utf8, reader.TokenStartIndex, file, @"a \u escape in this string is an unpaired surrogate",
                "complete the pair, or write the character itself");
        }
    }

    private static ManifestException Comment(byte[] utf8, long offset, string file) =>
        At(utf8, offset, file, "JSON does not allow comments", "remove this one, or write the file as YAML with #");

    private static ManifestException At(byte[] utf8, long offset, string file, string problem, string remedy)
    {
        var before = utf8.AsSpan(0, (int)offset);
        var column = Encoding.UTF8.GetCharCount(before[(before.LastIndexOf((byte)'\n') + 1)..]) + 1;
        return new(file, before.Count((byte)'\n') + 1, column, problem, remedy);
    }
}
