using System.Buffers;
using System.Buffers.Text;
using System.Runtime.InteropServices;
using System.Text.Json;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Patches;

/// <summary>
/// A fast path that applies a typical status patch directly to the stored bytes. The result is byte-identical to that
/// of <see cref="Patch"/> followed by <see cref="DocumentReader.CleanPatched"/> and <see cref="CanonicalForm"/>.
/// </summary>
/// <remarks>
/// It never rejects a patch. It falls back to the general path on a directive, an unknown field, a wrong type, an
/// escape sequence, a non-canonical value, or a merged list with an element that the patch omits.
/// </remarks>
public ref struct PlainStatusMerge
{
    // Matching the elements of merged lists is quadratic.
    private const int MergedCountMax = 32;

    private readonly Span<byte> _output;
    private int _length;

    private PlainStatusMerge(Span<byte> output) => _output = output;

    /// <summary>Returns the stored object with its status patched.</summary>
    /// <param name="resource">A built-in kind.</param>
    /// <param name="patch">The <c>status</c> member of a strategic merge patch, without duplicate keys.</param>
    /// <returns>Null if the patch must take the general path.</returns>
    public static byte[]? TryApply(ResourceDescriptor resource, ReadOnlyMemory<byte> stored, JsonElement patch)
    {
        var status = JsonSearch.Find(stored.Span, "status"u8);
        var change = JsonMarshal.GetRawUtf8Value(patch);
        if (!status.StartsWith("{"u8) || !IsPlain(status) || !IsPlain(change)) return null;
        var end = JsonSearch.EndOf(stored.Span, status);
        var start = end - status.Length;
        using var before = JsonDocument.Parse(stored[start..end]);

        // The result is never longer than the two inputs combined.
        var buffer = ArrayPool<byte>.Shared.Rent(status.Length + change.Length);
        var merge = new PlainStatusMerge(buffer);
        var field = SchemaCatalog.BuiltIn.Of(resource).Fields["status"];
        byte[]? result = merge.TryWrite(before.RootElement, patch, field)
            ? [.. stored.Span[..start], .. buffer.AsSpan(0, merge._length), .. stored.Span[end..]]
            : null;
        ArrayPool<byte>.Shared.Return(buffer);
        return result;
    }

    // The stored form writes these characters unchanged.
    private static bool IsPlain(ReadOnlySpan<byte> json) =>
        !json.ContainsAnyExceptInRange((byte)' ', (byte)'~') && !json.Contains((byte)'\\');

    /// <param name="old">The existing value, or <c>default</c> if there is none.</param>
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

    // Existing members keep their order, and new ones are appended.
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
            // Merging an empty list must keep the existing one, so fall back in that case.
            return !field.IsPatchMerged || old.ValueKind == JsonValueKind.Undefined;
        }

        Write(_output[_length - 1] == '{' ? "\""u8 : ",\""u8);
        Write(name);
        Write("\":"u8);
        return TryWrite(old, value, field);
    }

    // If the patch lists each existing element exactly once, the merged list follows the patch's order.
    private bool TryWriteList(JsonElement old, JsonElement patch, SchemaField field)
    {
        var isMerged = field.IsPatchMerged && old.ValueKind == JsonValueKind.Array;
        var unmatchedCount = isMerged ? old.GetArrayLength() : 0;
        if (isMerged && (field.PatchMergeKey is null || unmatchedCount + patch.GetArrayLength() > MergedCountMax))
        {
            return false;
        }

        var keys = isMerged ? new HashSet<string>(StringComparer.Ordinal) : null;
        Write("["u8);
        foreach (var element in patch.EnumerateArray())
        {
            var match = default(JsonElement);
            if (keys is not null)
            {
                var key = KeyOf(element, field.PatchMergeKey!);
                if (!key.StartsWith("\""u8) || !keys.Add(SharedTexts.Of(key))) return false;
                match = Find(old, field.PatchMergeKey!, key);
                if (match.ValueKind == JsonValueKind.Object) unmatchedCount--;
            }

            if (_output[_length - 1] != '[') Write(","u8);
            if (!TryWrite(match, element, field.Node.Element!)) return false;
        }

        Write("]"u8);
        return unmatchedCount == 0;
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

    // The length includes the quotes: "2026-01-02T03:04:05Z".
    private static bool IsCanonicalTime(JsonElement text) =>
        JsonMarshal.GetRawUtf8Value(text) is { Length: 22 } and [.., (byte)'Z', _] && text.TryGetDateTimeOffset(out _);

    private void Write(scoped ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_output[_length..]);
        _length += bytes.Length;
    }
}
