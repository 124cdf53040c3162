using System.Text.Json;
using ControlPlane.Api.Documents;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// Reads <c>metadata</c> from an object's bytes without parsing the rest. It comes first in the stored form, so a
/// selector costs well under a microsecond per object.
/// </summary>
public static class StoredMetadata
{
    /// <summary>The bytes of the metadata object, braces included; empty when there is none.</summary>
    public static ReadOnlySpan<byte> Slice(ReadOnlySpan<byte> json) => JsonSearch.Find(json, "metadata"u8);

    /// <summary>The object's uid, or "" when it has none.</summary>
    public static string Uid(ReadOnlySpan<byte> json) =>
        JsonSearch.TextOf(JsonSearch.Find(json, "metadata"u8, "uid"u8));

    /// <summary>The object's labels, or null when it has none.</summary>
    public static IReadOnlyDictionary<string, string>? Labels(ReadOnlySpan<byte> json)
    {
        if (JsonSearch.Find(json, "metadata"u8, "labels"u8) is not ([(byte)'{', ..] and var found)) return null;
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
}
