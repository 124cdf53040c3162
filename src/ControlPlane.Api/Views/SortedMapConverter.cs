using System.Collections.Immutable;
using System.Text.Json;

namespace ControlPlane.Api.Views;

/// <summary>Writes labels and annotations sorted by key, because their hash order differs between processes.</summary>
internal sealed class SortedMapConverter : SharedPartConverter<ImmutableDictionary<string, string>>
{
    public override void Write(
        Utf8JsonWriter writer, ImmutableDictionary<string, string> value, JsonSerializerOptions options)
    {
        writer.WriteStartObject();
        foreach (var (key, text) in value.OrderBy(entry => entry.Key, StringComparer.Ordinal))
        {
            writer.WriteString(key, text);
        }

        writer.WriteEndObject();
    }
}
