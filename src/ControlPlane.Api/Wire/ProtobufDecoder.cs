using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Wire;

/// <summary>
/// Decodes Kubernetes protobuf into a JSON document. Use one instance per body. Depth and value count are limited,
/// because two bytes of input can produce a whole object.
/// </summary>
/// <remarks>Both limits apply to the resulting JSON, so that the two encodings accept the same objects.</remarks>
internal sealed class ProtobufDecoder
{
    private int _valueCount;

    public JsonObject DecodeEnvelope(ReadOnlySpan<byte> body)
    {
        if (!body.StartsWith(ProtobufTranscoder.Magic))
        {
            throw ApiErrors.BadRequest("the body is not valid Kubernetes protobuf: it must start with the bytes"
                + " 6b 38 73 00; send application/json otherwise");
        }
        var (apiVersion, kind, raw) = ReadEnvelope(body[ProtobufTranscoder.Magic.Length..]);
        var named = GroupVersionKind.From(apiVersion, kind);
        if (ProtobufCatalog.BuiltIn.Find(named) is not { Form: ProtobufForm.Fields } message)
        {
            throw ApiErrors.BadRequest(
                $"no kind \"{kind}\" is registered for version \"{apiVersion}\" in protobuf; send application/json");
        }
        var document = new JsonObject { ["apiVersion"] = apiVersion, ["kind"] = kind };
        ReadFields(raw, message, document, 1);
        return document;
    }

    private static (string ApiVersion, string Kind, byte[] Raw) ReadEnvelope(ReadOnlySpan<byte> bytes)
    {
        var apiVersion = "";
        var kind = "";
        ReadOnlySpan<byte> raw = [];
        var reader = new ProtobufReader(bytes, "the envelope");
        while (!reader.IsAtEnd)
        {
            var number = reader.ReadTag(out var wireType);
            if (number is < 1 or > 4)
            {
                reader.Skip(wireType);
                continue;
            }

            if (wireType != 2) reader.Fail("has a number where bytes were expected");
            switch (number)
            {
                case 1:
                    (apiVersion, kind) = ReadTypeMeta(reader.ReadBytes());
                    break;
                case 2:
                    raw = reader.ReadBytes();
                    break;
                case 3:
                    if (reader.ReadBytes().Length > 0)
                    {
                        reader.Fail("specifies a content encoding; send the bytes unencoded");
                    }
                    break;
                default:
                    if (reader.ReadString() is not ("" or "application/vnd.kubernetes.protobuf"))
                    {
                        reader.Fail("has an unsupported content type");
                    }
                    break;
            }
        }

        return (apiVersion, kind, raw.ToArray());
    }

    private static (string ApiVersion, string Kind) ReadTypeMeta(ReadOnlySpan<byte> bytes)
    {
        var apiVersion = "";
        var kind = "";
        var reader = new ProtobufReader(bytes, "the envelope's typeMeta");
        while (!reader.IsAtEnd)
        {
            var number = reader.ReadTag(out var wireType);
            if (number is 1 && wireType == 2) apiVersion = reader.ReadString();
            else if (number is 2 && wireType == 2) kind = reader.ReadString();
            else reader.Skip(wireType);
        }

        return (apiVersion, kind);
    }

    /// <param name="depth">The nesting level of <paramref name="target"/>. The document has level 1.</param>
    private void ReadFields(ReadOnlySpan<byte> bytes, ProtobufMessage message, JsonObject target, int depth)
    {
        RequireDepth(depth);
        var reader = new ProtobufReader(bytes, message.Name);
        while (!reader.IsAtEnd)
        {
            var number = reader.ReadTag(out var wireType);
            if (message.ByNumber.TryGetValue(number, out var field))
            {
                ReadField(ref reader, wireType, field, target, depth);
            }
            else if (!message.IsStrict)
            {
                // Skip fields from newer clients, just as unknown JSON fields are pruned.
                reader.Skip(wireType);
            }
            else if (!reader.SkipZero(wireType))
            {
                reader.Fail($"has field number {number}, which Kubernetes 1.34 lacks; leave that field unset");
            }
        }
    }

    private static void RequireDepth(int depth)
    {
        if (depth <= DocumentReader.DepthMax) return;
        throw ApiErrors.BadRequest(
            $"the body is not valid Kubernetes protobuf: nested more than {DocumentReader.DepthMax} levels deep");
    }

    private void CountValue()
    {
        if (++_valueCount <= DocumentReader.ValueCountMax) return;
        throw ApiErrors.TooLarge($"the body holds more than {DocumentReader.ValueCountMax} values");
    }

    private void ReadField(ref ProtobufReader reader, int wireType, ProtobufField field, JsonObject target, int depth)
    {
        if (field.Kind == ProtobufKind.Map)
        {
            if (wireType != 2) reader.Fail($"has field {field.Name} in the wrong wire type");
            RequireDepth(depth + 1);
            CountValue();
            ReadEntry(reader.ReadBytes(), field, Inner(target, field.Name), depth);
        }
        else if (field.IsInline)
        {
            if (wireType != 2) reader.Fail($"has field {field.Name} in the wrong wire type");
            ReadFields(reader.ReadBytes(), field.Message, target, depth);
        }
        else if (field.IsRepeated)
        {
            RequireDepth(depth + 1);
            ReadElements(ref reader, wireType, field, InnerList(target, field.Name), depth + 1);
        }
        else if (field is { Kind: ProtobufKind.Message, Message.Form: ProtobufForm.Fields } && wireType == 2)
        {
            // Repeated occurrences of a message field are merged.
            ReadFields(reader.ReadBytes(), field.Message, Inner(target, field.Name), depth + 1);
        }
        else
        {
            ReadSingle(ref reader, wireType, field, target, depth);
        }
    }

    private void ReadSingle(ref ProtobufReader reader, int wireType, ProtobufField field, JsonObject target, int depth)
    {
        var isMessage = field.Kind == ProtobufKind.Message;
        if (isMessage && field.Message.IsStrict && target.ContainsKey(field.Name))
        {
            reader.Fail($"has field {field.Name} twice; send it once");
        }

        var value = ReadValue(ref reader, wireType, field, depth);
        // Go sends a dozen unset scalars with each node of a schema. They take no memory, so they do not count.
        if (value is not null || isMessage) CountValue();
        if (value is not null) target[field.Name] = value;
    }

    private JsonObject Inner(JsonObject target, string name)
    {
        if (target[name] is JsonObject inner) return inner;
        CountValue();
        target[name] = inner = [];
        return inner;
    }

    private JsonArray InnerList(JsonObject target, string name)
    {
        if (target[name] is JsonArray items) return items;
        CountValue();
        target[name] = items = [];
        return items;
    }

    private void ReadElements(ref ProtobufReader reader, int wireType, ProtobufField field, JsonArray items, int depth)
    {
        var isNumber = field.Kind is ProtobufKind.Int32 or ProtobufKind.Int64 or ProtobufKind.Bool;
        if (!isNumber || wireType != 2)
        {
            CountValue();
            items.Add(ReadValue(ref reader, wireType, field, depth));
            return;
        }

        // Repeated numbers may be packed.
        var packed = new ProtobufReader(reader.ReadBytes(), field.Name);
        while (!packed.IsAtEnd)
        {
            CountValue();
            items.Add(ReadValue(ref packed, 0, field, depth));
        }
    }

    private void ReadEntry(ReadOnlySpan<byte> bytes, ProtobufField field, JsonObject target, int depth)
    {
        var key = "";
        JsonNode? value = null;
        var reader = new ProtobufReader(bytes, field.Name);
        while (!reader.IsAtEnd)
        {
            var number = reader.ReadTag(out var wireType);
            if (number == 1 && wireType == 2) key = reader.ReadString();
            else if (number == 2) value = ReadValue(ref reader, wireType, field.Value!, depth + 1);
            else reader.Skip(wireType);
        }

        target[key] = value ?? ZeroOf(field.Value!);
    }

    // Returns null for a zero value that means absent.
    private JsonNode? ReadValue(ref ProtobufReader reader, int wireType, ProtobufField field, int depth)
    {
        var expected = field.Kind switch
        {
            ProtobufKind.Int32 or ProtobufKind.Int64 or ProtobufKind.Bool => 0,
            ProtobufKind.Double => 1,
            _ => 2,
        };
        if (wireType != expected) reader.Fail($"has field {field.Name} in the wrong wire type");
        switch (field.Kind)
        {
            case ProtobufKind.Int32:
                var small = (int)reader.ReadVarint();
                return small == 0 && !field.KeepsZero ? null : JsonNumbers.Create(small);
            case ProtobufKind.Int64:
                var large = (long)reader.ReadVarint();
                return large == 0 && !field.KeepsZero ? null : JsonNumbers.Create(large);
            case ProtobufKind.Bool:
                var flag = reader.ReadVarint() != 0;
                return !flag && !field.KeepsZero ? null : JsonValue.Create(flag);
            case ProtobufKind.Double:
                var number = reader.ReadDouble();
                if (!double.IsFinite(number)) reader.Fail($"has field {field.Name} that is not a number");
                return JsonNumbers.FromDouble(number);
            case ProtobufKind.String:
                var text = reader.ReadString();
                return text.Length == 0 && !field.KeepsZero ? null : JsonValue.Create(text);
            case ProtobufKind.Bytes:
                var bytes = reader.ReadBytes();
                return bytes.IsEmpty && !field.KeepsZero ? null : JsonValue.Create(Convert.ToBase64String(bytes));
            default:
                return ReadMessage(reader.ReadBytes(), field.Message, depth + 1);
        }
    }

    private JsonNode? ReadMessage(ReadOnlySpan<byte> bytes, ProtobufMessage message, int depth)
    {
        if (message.Form == ProtobufForm.Fields)
        {
            var inner = new JsonObject();
            ReadFields(bytes, message, inner, depth);
            return inner;
        }

        if (message.Form == ProtobufForm.Json) return ReadJson(bytes, depth);
        if (message.Form is ProtobufForm.SchemaOrList or ProtobufForm.SchemaOrBool)
        {
            return ReadUnion(bytes, message, depth);
        }

        var parts = new JsonObject();
        ReadFields(bytes, message, parts, depth);
        switch (message.Form)
        {
            case ProtobufForm.Quantity:
                return parts["string"] is { } text ? text.DeepClone() : JsonValue.Create("0");
            case ProtobufForm.IntOrString:
                JsonNumbers.TryRead(parts["type"], out var type);
                if (type == 1) return parts["strVal"]?.DeepClone() ?? JsonValue.Create("");
                return parts["intVal"]?.DeepClone() ?? JsonNumbers.Create(0);
            case ProtobufForm.Strings:
                return parts["items"]?.DeepClone() ?? new JsonArray();
            default:
                return ReadTime(parts, message.Form == ProtobufForm.MicroTime);
        }
    }

    // JSON has the chosen member in place of the union, which therefore adds neither a level nor a value.
    private JsonNode? ReadUnion(ReadOnlySpan<byte> bytes, ProtobufMessage message, int depth)
    {
        var members = new JsonObject();
        ReadFields(bytes, message, members, depth - 1);
        _valueCount -= members.Count;
        var first = members[message.ByNumber[1].Name];
        var second = members[message.ByNumber[2].Name];
        // Detaches them.
        members.Clear();
        if (message.Form == ProtobufForm.SchemaOrBool) return second ?? first ?? JsonValue.Create(false);
        if (first is null || second is null) return first ?? second;
        throw ApiErrors.BadRequest(
            $"the body is not valid Kubernetes protobuf: {message.Name} has a schema and a list; send one of them");
    }

    private static JsonValue? ReadTime(JsonObject parts, bool isMicro)
    {
        if (parts.Count == 0) return null;
        JsonNumbers.TryRead(parts["seconds"], out var seconds);
        JsonNumbers.TryRead(parts["nanos"], out var nanos);
        // RFC 3339 covers years 1 to 9999. The first second of year 1 is Go's zero time, which means unset.
        if (seconds <= -62_135_596_800) return null;
        if (seconds >= 253_402_300_800 || nanos is < 0 or > 999_999_999)
        {
            throw ApiErrors.BadRequest("the body is not valid Kubernetes protobuf: " + string.Create(
                CultureInfo.InvariantCulture, $"a time is {seconds} seconds and {nanos} nanoseconds after 1970"));
        }

        var time = DateTimeOffset.FromUnixTimeSeconds(seconds).AddTicks(nanos / 100);
        return JsonValue.Create(isMicro ? Timestamps.FormatMicro(time) : Timestamps.Format(time));
    }

    private JsonNode? ReadJson(ReadOnlySpan<byte> bytes, int depth)
    {
        ReadOnlySpan<byte> raw = [];
        var reader = new ProtobufReader(bytes, "an embedded document");
        while (!reader.IsAtEnd)
        {
            var number = reader.ReadTag(out var wireType);
            if (number == 1 && wireType == 2) raw = reader.ReadBytes();
            else reader.Skip(wireType);
        }

        if (raw.IsEmpty) return null;
        if (!raw.StartsWith(ProtobufTranscoder.Magic))
        {
            var embedded = DocumentReader.ParseAny(raw);
            CountContent(embedded, depth);
            return embedded;
        }

        var (apiVersion, kind, inner) = ReadEnvelope(raw[ProtobufTranscoder.Magic.Length..]);
        if (ProtobufCatalog.BuiltIn.Find(GroupVersionKind.From(apiVersion, kind))
            is not { Form: ProtobufForm.Fields } message)
        {
            throw ApiErrors.BadRequest($"no kind \"{kind}\" is registered for version \"{apiVersion}\" in protobuf");
        }
        var document = new JsonObject { ["apiVersion"] = apiVersion, ["kind"] = kind };
        ReadFields(inner, message, document, depth);
        return document;
    }

    private void CountContent(JsonNode? node, int depth)
    {
        if (node is null or JsonValue) return;
        RequireDepth(depth);
        var children = node is JsonObject members ? members.Select(member => member.Value) : node.AsArray();
        foreach (var child in children)
        {
            CountValue();
            CountContent(child, depth + 1);
        }
    }

    private static JsonNode? ZeroOf(ProtobufField field) => field.Kind switch
    {
        ProtobufKind.String or ProtobufKind.Bytes => JsonValue.Create(""),
        ProtobufKind.Bool => JsonValue.Create(false),
        ProtobufKind.Message => field.Message.Form switch
        {
            ProtobufForm.Fields => new JsonObject(),
            ProtobufForm.Strings => new JsonArray(),
            ProtobufForm.Quantity => JsonValue.Create("0"),
            _ => null,
        },
        _ => JsonNumbers.Create(0),
    };
}
