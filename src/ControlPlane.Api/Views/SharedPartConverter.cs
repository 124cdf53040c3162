using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace ControlPlane.Api.Views;

/// <summary>
/// Deduplicates an immutable part of a view through a small cache keyed by its JSON. For example, a pod's containers
/// are identical across its versions and siblings, so they are parsed and stored once.
/// </summary>
/// <remarks>Apply it to properties only. Registered for a type, it would recurse infinitely.</remarks>
public class SharedPartConverter<T> : JsonConverter<T>
{
    private readonly SharedParts<T> _parts = new();

    public override T? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        if (reader.TokenType == JsonTokenType.Null) return default;
        var ahead = reader;
        var bytes = SkipOver(ref ahead);
        if (!_parts.TryFind(bytes, out var part)) return _parts.Add(bytes, Parse(ref reader, options));
        reader = ahead;
        return part;
    }

    public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
        JsonSerializer.Serialize(writer, value, (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T)));

    protected virtual T? Parse(ref Utf8JsonReader reader, JsonSerializerOptions options) =>
        JsonSerializer.Deserialize(ref reader, (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T)));

    /// <returns>The bytes of the current object or array. Empty for other tokens or non-contiguous input.</returns>
    private static ReadOnlySpan<byte> SkipOver(scoped ref Utf8JsonReader reader)
    {
        if (reader.TokenType is not (JsonTokenType.StartObject or JsonTokenType.StartArray)) return [];
        // The reader does not expose its input, but each bracket's ValueSpan is a slice of it.
        var opening = reader.ValueSpan;
        var start = reader.TokenStartIndex;
        if (reader.Position.GetObject() is not null || !reader.TrySkip()) return [];
        var distance = Unsafe.ByteOffset(in opening[0], in reader.ValueSpan[0]);
        return distance != reader.TokenStartIndex - start ? []
            : MemoryMarshal.CreateReadOnlySpan(in opening[0], (int)distance + 1);
    }
}
