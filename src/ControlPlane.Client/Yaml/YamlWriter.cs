using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Client.Yaml;

/// <summary>
/// Writes JSON as block-style YAML in Kubernetes' style: two-space indentation, unindented list dashes, <c>|</c> for
/// multi-line strings, and quotes only where needed.
/// </summary>
internal sealed class YamlWriter
{
    private readonly StringBuilder _out = new();
    private readonly bool _sortKeys;

    private YamlWriter(bool sortKeys) => _sortKeys = sortKeys;

    public static string Write(JsonNode? document, bool sortKeys)
    {
        var writer = new YamlWriter(sortKeys);
        switch (document)
        {
            case JsonObject { Count: > 0 } fields:
                writer.Fields(fields, 0, isFirstIndented: false);
                break;
            case JsonArray { Count: > 0 } items:
                writer.Items(items, 0, isFirstIndented: false);
                break;
            default:
                writer.Leaf(document, 2);
                writer._out.Append('\n');
                break;
        }

        return writer._out.ToString();
    }

    /// <param name="isFirstIndented">Whether the first field follows a dash on the same line.</param>
    private void Fields(JsonObject fields, int indent, bool isFirstIndented)
    {
        IEnumerable<KeyValuePair<string, JsonNode?>> ordered = fields;
        if (_sortKeys) ordered = fields.OrderBy(field => field.Key, StringComparer.Ordinal);
        foreach (var (key, value) in ordered)
        {
            if (!isFirstIndented) _out.Append(' ', indent);
            isFirstIndented = false;
            if (CanBePlain(key)) _out.Append(key);
            else Quoted(key);
            _out.Append(':');
            switch (value)
            {
                case JsonObject { Count: > 0 } inner:
                    _out.Append('\n');
                    Fields(inner, indent + 2, isFirstIndented: false);
                    break;
                case JsonArray { Count: > 0 } items:
                    _out.Append('\n');
                    Items(items, indent, isFirstIndented: false);
                    break;
                default:
                    _out.Append(' ');
                    Leaf(value, indent + 2);
                    _out.Append('\n');
                    break;
            }
        }
    }

    private void Items(JsonArray items, int indent, bool isFirstIndented)
    {
        foreach (var item in items)
        {
            if (!isFirstIndented) _out.Append(' ', indent);
            isFirstIndented = false;
            _out.Append("- ");
            switch (item)
            {
                case JsonObject { Count: > 0 } fields:
                    Fields(fields, indent + 2, isFirstIndented: true);
                    break;
                case JsonArray { Count: > 0 } inner:
                    Items(inner, indent + 2, isFirstIndented: true);
                    break;
                default:
                    Leaf(item, indent + 2);
                    _out.Append('\n');
                    break;
            }
        }
    }

    private void Leaf(JsonNode? value, int indent)
    {
        switch (value)
        {
            case null:
                _out.Append("null");
                break;
            case JsonObject:
                _out.Append("{}");
                break;
            case JsonArray:
                _out.Append("[]");
                break;
            case JsonValue scalar when scalar.GetValueKind() == JsonValueKind.String:
                Text(scalar.GetValue<string>(), indent);
                break;
            default:
                _out.Append(value.ToJsonString());
                break;
        }
    }

    private void Text(string text, int indent)
    {
        if (text.Contains('\n') && CanBeBlock(text)) Block(text, indent);
        else if (CanBePlain(text)) _out.Append(text);
        else Quoted(text);
    }

    private void Block(string text, int indent)
    {
        var body = text.TrimEnd('\n');
        var newlines = text.Length - body.Length;
        _out.Append('|');
        // Leading whitespace would be read as indentation, so add an explicit indentation indicator.
        if (text[0] is ' ' or '\n') _out.Append(2);
        _out.Append(newlines switch { 0 => "-", 1 => "", _ => "+" });
        foreach (var line in body.Split('\n'))
        {
            _out.Append('\n');
            if (line.Length > 0) _out.Append(' ', indent).Append(line);
        }

        // The caller writes the final newline.
        _out.Append('\n', Math.Max(0, newlines - 1));
    }

    private void Quoted(string text)
    {
        // Like kubectl, prefer single quotes, but use double quotes for strings that look like numbers, booleans or
        // null.
        if (!YamlScalars.NeedsQuotes(text) && text.All(IsPrintable))
        {
            _out.Append('\'').Append(text.Replace("'", "''", StringComparison.Ordinal)).Append('\'');
            return;
        }

        _out.Append('"');
        foreach (var c in text)
        {
            _ = c switch
            {
                '"' => _out.Append("\\\""),
                '\\' => _out.Append("\\\\"),
                '\n' => _out.Append("\\n"),
                '\r' => _out.Append("\\r"),
                '\t' => _out.Append("\\t"),
                _ when IsPrintable(c) => _out.Append(c),
                _ => _out.Append("\\u").Append(((int)c).ToString("x4", CultureInfo.InvariantCulture)),
            };
        }

        _out.Append('"');
    }

    private static bool CanBeBlock(string text)
    {
        if (text.Trim('\n').Length == 0) return false;
        foreach (var c in text)
        {
            if (c is not ('\n' or '\t') && !IsPrintable(c)) return false;
        }

        // Trailing whitespace is invisible in a block scalar, and some parsers drop it.
        return !text.Contains(" \n", StringComparison.Ordinal) && !text.Contains("\t\n", StringComparison.Ordinal)
            && text[^1] is not (' ' or '\t') && text[0] != '\t';
    }

    private static bool CanBePlain(string text)
    {
        if (text.Length == 0 || YamlScalars.NeedsQuotes(text) || text is "<<" or "=" or "---" or "...")
        {
            return false;
        }

        if (text[0] is ' ' or ',' or '[' or ']' or '{' or '}' or '#' or '&' or '*' or '!' or '|' or '>' or '\'' or '"'
            or '%' or '@' or '`')
        {
            return false;
        }

        if (text[0] is '-' or '?' or ':' && (text.Length == 1 || text[1] == ' ')) return false;
        if (text.StartsWith("---", StringComparison.Ordinal) || text.StartsWith("...", StringComparison.Ordinal))
        {
            return false;
        }

        if (text[^1] is ' ' or ':') return false;
        if (text.Contains(": ", StringComparison.Ordinal) || text.Contains(" #", StringComparison.Ordinal))
        {
            return false;
        }

        return text.All(IsPrintable);
    }

    // Surrogates are passed through, because YAML parsers accept the code points that they form.
    // YAML allows bidi controls, but they would reorder the line on a terminal.
    private static bool IsPrintable(char c) => c switch
    {
        (>= '\u2028' and <= '\u202E') or (>= '\u2066' and <= '\u2069') or '\uFEFF' => false,
        _ => c is (>= ' ' and <= '~') or (>= '\u00A0' and <= '\uFFFD'),
    };
}
