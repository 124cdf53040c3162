using System.Buffers.Text;
using System.Collections.Immutable;
using System.Text.Json;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Resources;

/// <summary>
/// Reads fields of <c>metadata</c> from a serialized object of any kind without parsing the rest. The JSON must be
/// well-formed. Metadata comes first in the stored form, so a read costs well under a microsecond.
/// </summary>
public static class MetadataReader
{
    /// <summary>Returns the bytes of the metadata object, including its braces, or an empty span.</summary>
    public static ReadOnlySpan<byte> Slice(ReadOnlySpan<byte> json) => JsonSearch.Find(json, "metadata"u8);

    /// <summary>Returns the name, or "" if there is none.</summary>
    public static string Name(ReadOnlySpan<byte> json) => Interned(Field(json, "name"u8));

    /// <summary>Returns the namespace, or "" if there is none.</summary>
    public static string Namespace(ReadOnlySpan<byte> json) => Interned(Field(json, "namespace"u8));

    /// <summary>Returns the UID, or "" if there is none.</summary>
    public static string Uid(ReadOnlySpan<byte> json) => JsonSearch.TextOf(Field(json, "uid"u8));

    /// <summary>Returns the resourceVersion, or 0 if it is absent or not a number.</summary>
    public static long ResourceVersion(ReadOnlySpan<byte> json) =>
        Field(json, "resourceVersion"u8) is [(byte)'"', .. var digits, _]
            && Utf8Parser.TryParse(digits, out long revision, out var length) && length == digits.Length ? revision : 0;

    /// <summary>Returns whether the object has a deletionTimestamp.</summary>
    public static bool IsBeingDeleted(ReadOnlySpan<byte> json) => Field(json, "deletionTimestamp"u8) is [(byte)'"', ..];

    /// <summary>Returns the labels, or null if there are none.</summary>
    public static IReadOnlyDictionary<string, string>? Labels(ReadOnlySpan<byte> json)
    {
        if (Field(json, "labels"u8) is not ([(byte)'{', ..] and var found)) return null;
        var reader = new Utf8JsonReader(found);
        reader.Read();
        var labels = new Dictionary<string, string>(StringComparer.Ordinal);
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var name = reader.GetString()!;
            reader.Read();
            if (reader.TokenType == JsonTokenType.String) labels[name] = reader.GetString()!;
        }

        return labels;
    }

    /// <summary>Returns the finalizers.</summary>
    public static ImmutableArray<string> Finalizers(ReadOnlySpan<byte> json)
    {
        if (Field(json, "finalizers"u8) is not ([(byte)'[', ..] and var found)) return [];
        var reader = new Utf8JsonReader(found);
        reader.Read();
        var finalizers = ImmutableArray.CreateBuilder<string>(1);
        while (reader.Read() && reader.TokenType == JsonTokenType.String) finalizers.Add(reader.GetString()!);
        return finalizers.DrainToImmutable();
    }

    /// <summary>Returns the owner references.</summary>
    public static ImmutableArray<OwnerReference> Owners(ReadOnlySpan<byte> json)
    {
        if (Field(json, "ownerReferences"u8) is not ([(byte)'[', ..] and var found)) return [];
        var reader = new Utf8JsonReader(found);
        reader.Read();
        var owners = ImmutableArray.CreateBuilder<OwnerReference>(1);
        while (NextObject(ref reader, found) is { IsEmpty: false } owner)
        {
            owners.Add(new()
            {
                ApiVersion = Interned(JsonSearch.Find(owner, "apiVersion"u8)),
                Kind = Interned(JsonSearch.Find(owner, "kind"u8)),
                Name = Interned(JsonSearch.Find(owner, "name"u8)),
                Uid = Interned(JsonSearch.Find(owner, "uid"u8)),
                Controller = Flag(JsonSearch.Find(owner, "controller"u8)),
                BlockOwnerDeletion = Flag(JsonSearch.Find(owner, "blockOwnerDeletion"u8)),
            });
        }

        return owners.DrainToImmutable();
    }

    /// <summary>Returns the UID of the owner with <c>controller: true</c>, or null.</summary>
    public static string? ControllerUid(ReadOnlySpan<byte> json)
    {
        if (Field(json, "ownerReferences"u8) is not ([(byte)'[', ..] and var found)) return null;
        var reader = new Utf8JsonReader(found);
        reader.Read();
        while (NextObject(ref reader, found) is { IsEmpty: false } owner)
        {
            if (Flag(JsonSearch.Find(owner, "controller"u8)) == true) return Interned(JsonSearch.Find(owner, "uid"u8));
        }

        return null;
    }

    private static ReadOnlySpan<byte> Field(ReadOnlySpan<byte> json, ReadOnlySpan<byte> name) =>
        JsonSearch.Find(json, "metadata"u8, name);

    private static ReadOnlySpan<byte> NextObject(scoped ref Utf8JsonReader reader, ReadOnlySpan<byte> array)
    {
        if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject) return [];
        var start = (int)reader.TokenStartIndex;
        reader.Skip();
        return array[start..(int)reader.BytesConsumed];
    }

    private static bool? Flag(ReadOnlySpan<byte> value)
    {
        if (value.SequenceEqual("true"u8)) return true;
        if (value.SequenceEqual("false"u8)) return false;
        return null;
    }

    // Caches hold many objects with the same namespace and owners.
    private static string Interned(ReadOnlySpan<byte> value) =>
        value is [(byte)'"', .. var text, _] && !text.Contains((byte)'\\')
            ? SharedTexts.Of(text) : JsonSearch.TextOf(value);
}
