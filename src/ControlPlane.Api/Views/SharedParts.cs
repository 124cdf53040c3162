using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Views;

/// <summary>
/// A small cache of recently deserialized immutable values, keyed by their JSON. Thread-safe, because slots are
/// replaced atomically and keys are compared on every hit.
/// </summary>
internal sealed class SharedParts<T>
{
    private const int SlotCount = 1024, SizeMaxBytes = 8 * 1024;

    private readonly Entry?[] _slots = SharedPartCaches.Create<Entry>(SlotCount);

    // A larger value is identified by its digest, and is cached only while an object refers to it.
    private readonly LargeEntry?[] _largeSlots = new LargeEntry?[byte.MaxValue + 1];

    public bool TryFind(ReadOnlySpan<byte> json, out T? part)
    {
        part = default;
        if (json.Length > SizeMaxBytes) return !typeof(T).IsValueType && TryFindLarge(json, out part);
        if (SlotOf(json) is not { } known || !json.SequenceEqual(known.Bytes)) return false;
        part = known.Part;
        return true;
    }

    public T? Add(ReadOnlySpan<byte> json, T? part)
    {
        if (json.Length is > 0 and <= SizeMaxBytes) SlotOf(json) = new(json.ToArray(), part);
        if (json.Length > SizeMaxBytes && !typeof(T).IsValueType && part is not null)
        {
            var digest = SHA256.HashData(json);
            _largeSlots[digest[0]] = new(digest, new WeakReference<object>(part));
        }

        return part;
    }

    /// <summary>
    /// Returns the cached value for the JSON, or deserializes it. Empty input yields the default value.
    /// </summary>
    public T? Read(ReadOnlySpan<byte> json, JsonTypeInfo<T> type)
    {
        if (json.IsEmpty) return default;
        return TryFind(json, out var part) ? part : Add(json, JsonSerializer.Deserialize(json, type));
    }

    /// <summary>Like <c>Read</c>, but first removes the members that differ between sibling objects.</summary>
    /// <param name="values">Receives the ranges of the removed members' values.</param>
    public T? ReadWithout(ReadOnlySpan<byte> json, ReadOnlySpan<byte[]> names, Span<Range> values, JsonTypeInfo<T> type)
    {
        var copy = json.Length <= SizeMaxBytes ? stackalloc byte[json.Length] : new byte[json.Length];
        return Read(JsonSearch.CopyWithout(json, names, copy, values), type);
    }

    private bool TryFindLarge(ReadOnlySpan<byte> json, out T? part)
    {
        part = default;
        Span<byte> digest = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(json, digest);
        if (_largeSlots[digest[0]] is not { } known || !digest.SequenceEqual(known.Digest)) return false;
        if (!known.Part.TryGetTarget(out var target)) return false;
        part = (T)target;
        return true;
    }

    private ref Entry? SlotOf(ReadOnlySpan<byte> json) => ref _slots[SharedTexts.HashOf(json) % SlotCount];

    private sealed record Entry(byte[] Bytes, T? Part);

    private sealed record LargeEntry(byte[] Digest, WeakReference<object> Part);
}
