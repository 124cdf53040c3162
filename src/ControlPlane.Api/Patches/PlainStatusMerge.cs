using System.Buffers;
using System.Buffers.Text;
using System.Runtime.InteropServices;
using System.Text.Json;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Patches;

/// <summary>Applies the usual patch of a status to the stored bytes, without making a document. The result has the
/// same bytes as that of <see cref="Patch"/> followed by <see cref="DocumentReader.CleanPatched"/> and
/// <see cref="CanonicalForm"/>.</summary>
/// <remarks>It refuses nothing. It gives up at a directive, an unknown field, a wrong type, an escape, a value that
/// needs another spelling, and a merged list with an element that the patch does not name.</remarks>
public ref struct PlainStatusMerge
{
    // Elements of merged lists are paired by comparing each with each.
    private const int MergedCountMax = 32;

    private readonly Span<byte> _output;
    private int _length;

    private PlainStatusMerge(Span<byte> output) => _output = output;

    /// <summary>The stored object with its status patched.</summary>
    /// <param name="resource">A kind that is part of the program.</param>
    /// <param name="patch">The member <c>status</c> of a strategic merge patch, without repeated keys.</param>
    /// <returns>Null: the patch must be applied to a document.</returns>
    public static byte[]? TryApply(ResourceDescriptor resource, ReadOnlyMemory<byte> stored, JsonElement patch)
    {
        var status = JsonSearch.Find(stored.Span, "status"u8);
        var change = JsonMarshal.GetRawUtf8Value(patch);
        if (!status.StartsWith("{"u8) || !IsPlain(status) || !IsPlain(change)) return null;
        var end = JsonSearch.EndOf(stored.Span, status);
        var start = end - status.Length;
        using var before = JsonDocument.Parse(stored[start..end]);

        // Each byte of the result stands for one byte of the two.
        var buffer = ArrayPool<byte>.Shared.Rent(status.Length + change.Length);
        var merge = new PlainStatusMerge(buffer);
        var field = SchemaCatalog.BuiltIn.Of(resource).Fields["status"];
        byte[]? result = merge.TryWrite(before.RootElement, patch, field)
            ? [.. stored.Span[..start], .. buffer.AsSpan(0, merge._length), .. stored.Span[end..]]
            : null;
        ArrayPool<byte>.Shared.Return(buffer);
        return result;
    }

    // The stored form spells these characters as they came.
    private static bool IsPlain(ReadOnlySpan<byte> json) =>
        !json.ContainsAnyExceptInRange((byte)' ', (byte)'~') && !json.Contains((byte)'\\');

    /// <param name="old">The value that the patch meets; <c>default</c> for none.</param>
    private bool TryWrite(JsonElement old, JsonElement value, SchemaField field)
    {
        switch (field.Node.Type, value.ValueKind)
        {
            case (SchemaType.Object, JsonValueKind.Object):
                return TryWriteObject(old, value, field.Node);
            case (SchemaType.Array, JsonValueKind.Array):
                return TryWriteList(old, value, field);
            case (SchemaType.Int32 or SchemaType.Int64, JsonValueKind.Number):
                if (!value.TryGetInt32(out var number)) return false;
                Utf8Formatter.TryFormat(number, _output[_length..], out var digitCount);
                _length += digitCount;
                return true;
            case (SchemaType.Time, JsonValueKind.String) when IsCanonicalTime(value):
            case (SchemaType.String, JsonValueKind.String):
            case (SchemaType.Boolean, JsonValueKind.True or JsonValueKind.False):
                Write(JsonMarshal.GetRawUtf8Value(value));
                return true;
            default:
                return false;
        }
    }

    // Old members keep their places, and new ones follow.
    private bool TryWriteObject(JsonElement old, JsonElement patch, SchemaNode schema)
    {
        var hasOld = old.ValueKind == JsonValueKind.Object;
        Write("{"u8);
        if (hasOld)
        {
            foreach (var member in old.EnumerateObject())
            {
                var name = JsonMarshal.GetRawUtf8PropertyName(member);
                var isWritten = patch.TryGetProperty(name, out var change)
                    ? TryWriteMember(name, member.Value, change, schema)
                    : TryWriteMember(name, default, member.Value, schema);
                if (!isWritten) return false;
            }
        }

        foreach (var member in patch.EnumerateObject())
        {
            var name = JsonMarshal.GetRawUtf8PropertyName(member);
            if (hasOld && old.TryGetProperty(name, out _)) continue;
            if (!TryWriteMember(name, default, member.Value, schema)) return false;
        }

        Write("}"u8);
        return true;
    }

    private bool TryWriteMember(ReadOnlySpan<byte> name, JsonElement old, JsonElement value, SchemaNode schema)
    {
        if (!schema.Fields.TryGetValue(SharedTexts.Of(name), out var field)) return false;
        if (value.ValueKind == JsonValueKind.Null) return true;
        if (field.IsOmittedWhenEmpty && IsEmpty(value, field.Node.Type))
        {
            // An empty list that is merged into an old one changes nothing.
            return !field.IsPatchMerged || old.ValueKind == JsonValueKind.Undefined;
        }

        Write(_output[_length - 1] == '{' ? "\""u8 : ",\""u8);
        Write(name);
        Write("\":"u8);
        return TryWrite(old, value, field);
    }

    // A merged list has the elements of the patch in their order, if the patch names each old element once.
    private bool TryWriteList(JsonElement old, JsonElement patch, SchemaField field)
    {
        var isMerged = field.IsPatchMerged && old.ValueKind == JsonValueKind.Array;
        var unnamedCount = isMerged ? old.GetArrayLength() : 0;
        if (isMerged && (field.PatchMergeKey is null || unnamedCount + patch.GetArrayLength() > MergedCountMax))
        {
            return false;
        }

        var keys = isMerged ? new HashSet<string>(StringComparer.Ordinal) : null;
        Write("["u8);
        foreach (var element in patch.EnumerateArray())
        {
            var namesake = default(JsonElement);
            if (keys is not null)
            {
                var key = KeyOf(element, field.PatchMergeKey!);
                if (!key.StartsWith("\""u8) || !keys.Add(SharedTexts.Of(key))) return false;
                namesake = Find(old, field.PatchMergeKey!, key);
                if (namesake.ValueKind == JsonValueKind.Object) unnamedCount--;
            }

            if (_output[_length - 1] != '[') Write(","u8);
            if (!TryWrite(namesake, element, field.Node.Element!)) return false;
        }

        Write("]"u8);
        return unnamedCount == 0;
    }

    private static bool IsEmpty(JsonElement value, SchemaType type) => (type, value.ValueKind) switch
    {
        (SchemaType.String, JsonValueKind.String) => value.ValueEquals(""u8),
        (SchemaType.Int32 or SchemaType.Int64, JsonValueKind.Number) =>
            value.TryGetInt64(out var number) && number == 0,
        (SchemaType.Array, JsonValueKind.Array) => value.GetArrayLength() == 0,
        (SchemaType.Boolean, JsonValueKind.False) => true,
        _ => false,
    };

    private static JsonElement Find(JsonElement list, string keyName, ReadOnlySpan<byte> key)
    {
        foreach (var element in list.EnumerateArray())
        {
            if (KeyOf(element, keyName).SequenceEqual(key)) return element;
        }

        return default;
    }

    private static ReadOnlySpan<byte> KeyOf(JsonElement element, string keyName) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(keyName, out var value)
            ? JsonMarshal.GetRawUtf8Value(value)
            : [];

    // With its quotes: "2026-01-02T03:04:05Z".
    private static bool IsCanonicalTime(JsonElement text) =>
        JsonMarshal.GetRawUtf8Value(text) is { Length: 22 } and [.., (byte)'Z', _] && text.TryGetDateTimeOffset(out _);

    private void Write(scoped ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_output[_length..]);
        _length += bytes.Length;
    }
}
