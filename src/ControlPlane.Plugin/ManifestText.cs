using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Plugin;

/// <summary>
/// An interpolated YAML string that is safe from injection. Values are substituted after parsing, so line breaks,
/// quotes or colons in a value cannot add fields to the manifest.
/// </summary>
[InterpolatedStringHandler]
public sealed partial class ManifestText
{
    private readonly StringBuilder _yaml;
    private readonly List<(JsonNode? Value, string Text, bool IsQuoted)> _values = [];

    public ManifestText(int literalLength, int formattedCount) =>
        _yaml = new(literalLength + (formattedCount * 8));

    /// <summary>The YAML, with a placeholder for each value.</summary>
    internal string Yaml => _yaml.ToString();

    public void AppendLiteral(string text) => _yaml.Append(text);

    /// <summary>Appends a value.</summary>
    /// <param name="value">A string, number, boolean or any other JSON-serializable value, such as a list.</param>
    public void AppendFormatted<T>(T value) => Append(value, null);

    /// <summary>Appends a value with a format.</summary>
    /// <param name="format">A standard format string. The value then becomes a string.</param>
    public void AppendFormatted<T>(T value, string? format) => Append(value, format);

    /// <summary>Replaces the placeholders with their values.</summary>
    internal JsonNode? Fill(JsonNode? node)
    {
        switch (node)
        {
            case JsonObject fields:
                var filled = new JsonObject();
                foreach (var (name, value) in fields) filled[FillString(name)] = Fill(value);
                return filled;
            case JsonArray items:
                return new JsonArray([.. items.Select(Fill)]);
            case JsonValue text when text.GetValueKind() == JsonValueKind.String:
                var written = text.GetValue<string>();
                var placeholder = Mark().Match(written);
                if (!placeholder.Success) return text.DeepClone();
                var (whole, _, isQuoted) = _values[IndexIn(placeholder)];
                return placeholder.Length == written.Length && !isQuoted ? whole?.DeepClone() : FillString(written);
            default:
                return node?.DeepClone();
        }
    }

    private void Append<T>(T value, string? format)
    {
        var isQuoted = _yaml.Length > 0 && _yaml[^1] is '"' or '\'';
        var text = value is IFormattable number
            ? number.ToString(format, System.Globalization.CultureInfo.InvariantCulture)
            : value?.ToString() ?? "";
        JsonNode? node = value switch
        {
            _ when format is not null => text,
            Enum => text,
            JsonNode given => given,
            _ => JsonSerializer.SerializeToNode(value, JsonSerializerOptions.Web),
        };
        _yaml.Append('\uE000').Append(_values.Count).Append('\uE001');
        _values.Add((node, text, isQuoted));
    }

    private string FillString(string text) => Mark().Replace(text, placeholder => _values[IndexIn(placeholder)].Text);

    private static int IndexIn(Match placeholder) =>
        int.Parse(placeholder.Groups[1].ValueSpan, System.Globalization.CultureInfo.InvariantCulture);

    [GeneratedRegex("\uE000([0-9]+)\uE001")]
    private static partial Regex Mark();
}
