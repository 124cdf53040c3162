using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>
/// Cleans a document against its schema: prunes unknown fields, drops nulls, checks types and canonicalizes values. Use
/// one instance per document.
/// </summary>
/// <param name="kind">The kind, for error messages.</param>
/// <param name="patch">
/// The patch that produced the document, if any. Errors then refer to the patch, as in kube-apiserver.
/// </param>
internal sealed class DocumentCleaner(GroupVersionKind kind, JsonNode? patch = null)
{
    // The maximum length of a value quoted in an error message.
    private const int ShownLengthMax = 60;

    private readonly FieldPath _path = new();

    /// <summary>The first 100 pruned unknown fields, in document order.</summary>
    public List<UnknownField> Unknown { get; } = [];

    /// <summary>Whether scalars stay as they are. The document must have passed a cleaner without this.</summary>
    public bool KeepsSpelling { get; init; }

    /// <summary>The first quantities that became strings in spite of <see cref="KeepsSpelling"/>.</summary>
    public List<(string Path, string Number)> Quoted => field ??= [];

    /// <summary>Returns the prefix of every error message.</summary>
    public static string CannotBeHandled(GroupVersionKind kind) =>
        $"{kind.Kind} in version \"{kind.Version}\" cannot be handled as a {kind.Kind}";

    /// <exception cref="ApiException">400 for a value of the wrong type, or 422 if it came from a patch.</exception>
    public void Clean(JsonObject document, SchemaNode schema) => CleanObject(document, schema);

    /// <summary>
    /// Cleans one member of a document whose other members have no compiled schema. A null member is removed.
    /// </summary>
    /// <exception cref="ApiException">400 for a value of the wrong type, or 422 if it came from a patch.</exception>
    public void CleanMember(JsonObject document, string name, SchemaNode schema)
    {
        if (document[name] is not { } node)
        {
            document.Remove(name);
            return;
        }

        _path.Push(name);
        var kept = CleanValue(node, schema);
        if (!ReferenceEquals(kept, node)) document[name] = kept;
        _path.Pop();
    }

    // Returns the node's replacement, or the same node if it is unchanged.
    private JsonNode CleanValue(JsonNode node, SchemaNode schema)
    {
        switch (schema.Type)
        {
            case SchemaType.Object:
                CleanObject(node as JsonObject ?? throw WrongType(node, "object"), schema);
                return node;
            case SchemaType.Map:
                CleanMap(node as JsonObject ?? throw WrongType(node, "map"), schema);
                return node;
            case SchemaType.Array:
                CleanArray(node as JsonArray ?? throw WrongType(node, "array"), schema);
                return node;
            case SchemaType.FreeObject:
                return node is JsonObject ? node : throw WrongType(node, "object");
            case SchemaType.Any:
                return node;
            default:
                return KeepsSpelling ? QuoteIfNeeded(node, schema) : CleanScalar(node, schema);
        }
    }

    private void CleanObject(JsonObject value, SchemaNode schema)
    {
        var isPruned = false;
        for (var i = 0; i < value.Count; i++)
        {
            var (name, node) = value.GetAt(i);
            if (!schema.Fields.TryGetValue(name, out var field))
            {
                isPruned = true;
                AddUnknown(name, schema);
                continue;
            }

            // Null means absent.
            if (node is null)
            {
                isPruned = true;
                continue;
            }

            _path.Push(name);
            var kept = CleanValue(node, field.Node);
            if (!ReferenceEquals(kept, node)) value.SetAt(i, kept);
            _path.Pop();
        }

        if (isPruned) value.RemoveAll((name, node) => node is null || !schema.Fields.ContainsKey(name));
    }

    private void AddUnknown(string name, SchemaNode schema)
    {
        if (Unknown.Count == DocumentReader.ErrorCountMax) return;
        _path.Push(name);
        Unknown.Add(new(_path.ToString(), Nearest.To(name, schema.Fields.Keys)));
        _path.Pop();
    }

    private void CleanMap(JsonObject value, SchemaNode schema)
    {
        var element = schema.Element!.Node;
        for (var i = 0; i < value.Count; i++)
        {
            var (key, node) = value.GetAt(i);
            if (KeepsSpelling && node is JsonValue) continue;
            _path.PushKey(key);
            var kept = node is null ? ZeroOf(element) : CleanValue(node, element);
            if (!ReferenceEquals(kept, node)) value.SetAt(i, kept);
            _path.Pop();
        }
    }

    private void CleanArray(JsonArray value, SchemaNode schema)
    {
        var element = schema.Element!.Node;
        for (var i = 0; i < value.Count; i++)
        {
            var node = value[i];
            _path.Push(i);
            var kept = node is null ? ZeroOf(element) : CleanValue(node, element);
            if (!ReferenceEquals(kept, node)) value[i] = kept;
            _path.Pop();
        }
    }

    // Released clients read a quantity that is a number only in a map.
    private JsonNode QuoteIfNeeded(JsonNode node, SchemaNode schema)
    {
        if (schema.Type != SchemaType.Quantity || node.GetValueKind() != JsonValueKind.Number) return node;
        var number = node.ToJsonString();
        if (Quoted.Count < DocumentReader.ErrorCountMax) Quoted.Add((_path.ToString(), number));
        return JsonValue.Create(number);
    }

    private JsonNode CleanScalar(JsonNode node, SchemaNode schema)
    {
        var value = node as JsonValue;
        var given = value?.GetValueKind();
        switch (schema.Type)
        {
            case SchemaType.String:
                return given == JsonValueKind.String ? node : throw WrongType(node, "string");
            case SchemaType.Boolean:
                return given is JsonValueKind.True or JsonValueKind.False ? node : throw WrongType(node, "bool");
            case SchemaType.Double:
                return given == JsonValueKind.Number ? node : throw WrongType(node, "float64");
            case SchemaType.Int32:
                return given == JsonValueKind.Number && JsonNumbers.TryRead(value, out var small)
                    && small is >= int.MinValue and <= int.MaxValue ? node : throw WrongType(node, "int32");
            case SchemaType.Int64:
                return given == JsonValueKind.Number && JsonNumbers.TryRead(value, out _)
                    ? node
                    : throw WrongType(node, "int64");
            case SchemaType.IntOrString:
                if (given == JsonValueKind.String) return node;
                return given == JsonValueKind.Number && JsonNumbers.TryRead(value, out var number)
                    && number is >= int.MinValue and <= int.MaxValue ? node : throw WrongType(node, "int32 or string");
            case SchemaType.Bytes:
                return CleanBytes(given == JsonValueKind.String ? value! : throw WrongType(node, "base64 text"));
            case SchemaType.Time:
            case SchemaType.MicroTime:
                return CleanTime(given == JsonValueKind.String ? value! : throw WrongType(node, "time"),
                    schema.Type == SchemaType.MicroTime);
            default:
                Invariant.That(schema.Type == SchemaType.Quantity);
                return CleanQuantity(given is JsonValueKind.String or JsonValueKind.Number
                    ? value!
                    : throw WrongType(node, "quantity"), given.Value);
        }
    }

    private JsonValue CleanBytes(JsonValue value)
    {
        var text = value.GetValue<string>();
        if (!System.Buffers.Text.Base64.IsValid(text))
        {
            throw Reject(
                $"illegal base64 data in field {_path}: encode the bytes with base64, or use a field that takes text");
        }

        return text.AsSpan().ContainsAny(" \t\r\n")
            ? JsonValue.Create(string.Concat(text.Split(' ', '\t', '\r', '\n'))) : value;
    }

    private JsonValue CleanTime(JsonValue value, bool isMicro)
    {
        var text = value.GetValue<string>();
        if (!Timestamps.TryParse(text, out var time))
        {
            throw Reject($"parsing time \"{Excerpt.Of(text, ShownLengthMax)}\" as"
                + $" \"{Timestamps.Example(isMicro)}\" in field {_path}: write it in that form (RFC 3339)");
        }
        var canonical = isMicro ? Timestamps.FormatMicro(time) : Timestamps.Format(time);
        return canonical == text ? value : JsonValue.Create(canonical);
    }

    private JsonValue CleanQuantity(JsonValue value, JsonValueKind given)
    {
        var text = given == JsonValueKind.String ? value.GetValue<string>() : value.ToJsonString();
        if (QuantitySyntax.Read(text.AsSpan().Trim(), out var quantity) is { } problem)
        {
            throw Reject($"{problem}: {_path} is \"{Excerpt.Of(text, ShownLengthMax)}\","
                + " write for instance \"500m\", \"2\" or \"1.5Gi\"");
        }
        var canonical = quantity.ToString();
        return given == JsonValueKind.String && canonical == text ? value : JsonValue.Create(canonical);
    }

    private static JsonNode? ZeroOf(SchemaNode schema) => schema.Type switch
    {
        SchemaType.Object or SchemaType.Map or SchemaType.FreeObject => new JsonObject(),
        SchemaType.Array => new JsonArray(),
        SchemaType.Int32 or SchemaType.Int64 or SchemaType.Double or SchemaType.IntOrString => JsonNumbers.Create(0),
        SchemaType.Boolean => JsonValue.Create(false),
        SchemaType.Quantity => JsonValue.Create("0"),
        SchemaType.String or SchemaType.Bytes => JsonValue.Create(""),
        _ => null,
    };

    private ApiException WrongType(JsonNode node, string wanted)
    {
        var (given, shown) = node switch
        {
            JsonObject => ("object", ""),
            JsonArray => ("array", ""),
            _ => node.GetValueKind() switch
            {
                JsonValueKind.String => ("string", $": {Shorten(node.ToJsonString())} is not {Noun(wanted)}"),
                JsonValueKind.Number => ($"number {Shorten(node.ToJsonString())}", ""),
                _ => ("bool", ""),
            },
        };
        if (patch is not null && wanted is "map" or "object" or "array")
        {
            return Reject($"cannot restore {wanted} from {given}: field {_path}{shown}");
        }

        return Reject($"json: cannot unmarshal {given} into field {_path} of type {wanted}{shown}");
    }

    private static string Noun(string wanted) => wanted switch
    {
        "int32" or "int64" => "a whole number; write it without quotes",
        "bool" => "true or false; write it without quotes",
        "float64" => "a number; write it without quotes",
        "array" => "a list",
        _ => $"of type {wanted}",
    };

    private static string Shorten(string text) => text.Length <= ShownLengthMax
        ? text
        : Excerpt.Of(text, ShownLengthMax) + (text[0] == '"' ? "\"" : "");

    public ApiException Reject(string problem)
    {
        if (patch is null) return ApiErrors.BadRequest($"{CannotBeHandled(kind)}: {problem}");
        var errors = new FieldErrors();

        // The problem names the field. The patch would bury it, and can have the values of a Secret.
        errors.Invalid("patch", "{…}", problem);
        return ApiErrors.Invalid(new GroupVersionKind("", "", ""), "", errors);
    }
}

/// <summary>A field that is not in the schema.</summary>
/// <param name="Nearest">A similarly named sibling field to suggest, or null.</param>
internal sealed record UnknownField(string Path, string? Nearest)
{
    public string Text => $"unknown field \"{Path}\"";

    public string TextWithSuggestion => Nearest is null ? Text : $"{Text} (did you mean \"{Nearest}\"?)";
}
