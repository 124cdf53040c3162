using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using SharpYaml;
using SharpYaml.Events;

namespace ControlPlane.Client.Yaml;

/// <summary>
/// Builds JSON documents from one YAML file. The parser is a port of libyaml, as kubectl's is. Conflicting duplicate
/// keys, unknown aliases and excessive alias expansion are rejected with their position.
/// </summary>
internal sealed class YamlComposer
{
    // Limits against "billion laughs" attacks: nine lines can expand to a billion nodes, and one long string with many
    // aliases to gigabytes.
    private const int AliasedNodesMax = 100_000;
    private const int AliasedLengthMax = 3 * 1024 * 1024;

    // No real field has a longer path, and every child would repeat it.
    private const int PathLengthMax = 1024;

    private const char NoBreakSpace = '\u00A0';

    private readonly string _text;
    private readonly string _file;
    private readonly IParser _parser;
    private readonly Dictionary<string, JsonNode?> _anchors = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (long, long)>? _positions;
    private Mark _last;
    private int _aliasedNodes;
    private long _aliasedLength;
    private int _valueCount;

    /// <param name="positions">
    /// If not null, receives the position of every field in the document selected by
    /// <see cref="PositionsDocumentIndex"/>.
    /// </param>
    public YamlComposer(string text, string file, Dictionary<string, (long Line, long Column)>? positions = null)
    {
        _text = text;
        _file = file;
        _positions = positions;
        _parser = Parser.CreateParser(new StringReader(text));
    }

    /// <summary>The 0-based index of the document whose positions are recorded, not counting empty documents.</summary>
    public int PositionsDocumentIndex { get; init; }

    /// <summary>Whether unquoted scalars other than null stay strings, and unknown tags are rejected.</summary>
    public bool IsUntyped { get; init; }

    /// <summary>If not null, receives conflicting duplicate keys, of which the last then wins.</summary>
    public ICollection<(string Key, long Line)>? RepeatedKeys { get; init; }

    /// <summary>Returns all non-empty documents with their starting lines.</summary>
    public List<(JsonNode Root, long Line)> Compose()
    {
        var documents = new List<(JsonNode, long)>();
        while (Next() is not StreamEnd)
        {
            if (_parser.Current is not DocumentStart) continue;
            _anchors.Clear();
            _aliasedNodes = 0;
            _aliasedLength = 0;
            _valueCount = 0;
            var first = Next();
            var root = Node(first, 0, documents.Count == PositionsDocumentIndex ? "" : null);
            if (root is not null) documents.Add((root, LineOf(first.Start)));
        }

        return documents;
    }

    private ParsingEvent Next()
    {
        try
        {
            if (!_parser.MoveNext())
            {
                throw Reject(
                    _last, "the file ends in the middle of a document", "complete it or remove the unfinished part");
            }
        }
        catch (YamlException error)
        {
            RejectTab(error);
            RejectNoBreakSpace(LineOf(error.Start) - 1, LineOf(error.End));

            // The message starts with the position: "(Lin: 0, Col: 3, Chr: 3) - (...): ".
            var message = error.Message.Split("): ", 2)[^1];

            // Report a missing comma or bracket at the last value, which may be several lines above the next token.
            var at = message.Contains("expected ','", StringComparison.Ordinal) ? _last : error.Start;
            throw Reject(at, $"not valid YAML: {Lower(message)}", RemedyFor(message), error);
        }
        catch (ArgumentException error)
        {
            // The parser passes tags and code points to constructors without checking them.
            throw Reject(_last, "not valid YAML: a tag or an escape after this place is invalid",
                @"quote text that starts with !, and check the \u escapes", error);
        }

        _last = _parser.Current!.Start;
        return _parser.Current;
    }

    /// <param name="path">The node's field path if positions are being recorded, otherwise null.</param>
    private JsonNode? Node(ParsingEvent first, int depth, string? path)
    {
        if (++_valueCount > DocumentReader.ValueCountMax)
        {
            throw Reject(first.Start, $"the document holds more than {DocumentReader.ValueCountMax} values, which is"
                + " more than the server accepts", "split it up");
        }

        if (IsUntyped && first is NodeEvent { Tag: ['!', _, ..] tag })
        {
            throw Reject(first.Start, $"the tag {tag} is not supported", "write the final value without it");
        }

        if (path?.Length > PathLengthMax) path = null;
        if (first is SequenceStart or MappingStart) RequireDepth(first.Start, depth);
        if (path is { Length: > 0 }) _positions?.TryAdd(path, PlaceOf(first.Start));
        switch (first)
        {
            case AnchorAlias alias:
                return Expand(alias, depth);
            case Scalar scalar:
                return RegisterAnchor(scalar.Anchor, Scalar(scalar));
            case SequenceStart sequence:
                var list = new JsonArray();
                for (var next = Next(); next is not SequenceEnd; next = Next())
                {
                    list.Add(Node(next, depth + 1, path is null ? null : $"{path}[{list.Count}]"));
                }

                return RegisterAnchor(sequence.Anchor, list);
            case MappingStart mapping:
                return RegisterAnchor(mapping.Anchor, Mapping(depth, path));
            default:
                throw Reject(first.Start, "unexpected content", "check the lines above");
        }
    }

    private JsonObject Mapping(int depth, string? path)
    {
        var fields = new JsonObject();
        var lines = new Dictionary<string, long>(StringComparer.Ordinal);
        var merged = new List<JsonObject>();
        for (var next = Next(); next is not MappingEnd; next = Next())
        {
            if (next is Scalar { Style: ScalarStyle.Plain, Value: "<<" })
            {
                CollectMerged(Next(), depth, merged);
                continue;
            }

            var key = Key(next);
            lines.TryAdd(key, LineOf(next.Start));
            var inner = path switch
            {
                null => null,
                "" => key,
                _ => $"{path}.{key}",
            };
            if (inner is not null) _positions?.TryAdd(inner, PlaceOf(next.Start));
            var value = Node(Next(), depth + 1, inner);
            // Templates often repeat a label with the same value.
            if (fields.TryAdd(key, value) || JsonNode.DeepEquals(fields[key], value)) continue;
            if (RepeatedKeys is null)
            {
                throw Reject(next.Start, $"key \"{key}\" is already set on line {lines[key]}", "keep one of the two");
            }

            RepeatedKeys.Add((key, LineOf(next.Start)));
            fields[key] = value;
        }

        // The mapping's own keys take precedence, followed by the merged mappings in order.
        foreach (var source in merged)
        {
            foreach (var (key, value) in source)
            {
                if (!fields.ContainsKey(key)) fields[key] = value?.DeepClone();
            }
        }

        return fields;
    }

    private void CollectMerged(ParsingEvent value, int depth, List<JsonObject> merged)
    {
        switch (Node(value, depth + 1, null))
        {
            case JsonObject one:
                merged.Add(one);
                break;
            case JsonArray several when several.All(item => item is JsonObject):
                merged.AddRange(several.Select(item => (JsonObject)item!));
                break;
            default:
                throw Reject(
                    value.Start, "<< merges a mapping or a list of mappings, and this is neither",
                    "point it at an anchor on a mapping, as in \"<<: *defaults\"");
        }
    }

    private string Key(ParsingEvent next)
    {
        if (next is Scalar { Style: ScalarStyle.Plain, Value: [NoBreakSpace, ..] })
        {
            RejectNoBreakSpace(LineOf(next.Start), LineOf(next.Start));
        }

        var key = next switch
        {
            Scalar scalar => RegisterAnchor(scalar.Anchor, Scalar(scalar)),
            AnchorAlias alias => Expand(alias, 0),
            _ => new JsonObject(),
        };
        return key switch
        {
            JsonObject or JsonArray => throw Reject(
                next.Start, "a key must be a single word or quoted text", "lists and mappings cannot be keys"),
            null =>
                throw Reject(
                    next.Start, "a key is empty (null)", "write \"null\" or \"\" in quotes if that is the key"),
            JsonValue value when value.GetValueKind() == JsonValueKind.String => value.GetValue<string>(),
            var other => other.ToJsonString(),
        };
    }

    private JsonNode? Scalar(Scalar scalar)
    {
        var tag = scalar.Tag ?? "";
        if (tag is "tag:yaml.org,2002:str") return JsonValue.Create(scalar.Value);
        if (tag is "tag:yaml.org,2002:binary") return Binary(scalar);
        if (tag.Length == 0 && scalar.Style != ScalarStyle.Plain) return JsonValue.Create(scalar.Value);
        if (tag.Length > 0 && !tag.StartsWith("tag:yaml.org,2002:", StringComparison.Ordinal))
        {
            return JsonValue.Create(scalar.Value);
        }

        var value = YamlScalars.Resolve(scalar.Value, out var isFinite);
        if (IsUntyped) return value is null && isFinite ? null : JsonValue.Create(scalar.Value);
        if (!isFinite)
        {
            throw Reject(
                scalar.Start, $"{scalar.Value} cannot be represented in JSON", "put it in quotes if it is a string");
        }

        return tag switch
        {
            "tag:yaml.org,2002:float" when value is JsonValue number && number.TryGetValue<long>(out var whole) =>
                JsonValue.Create((double)whole),
            "tag:yaml.org,2002:int" or "tag:yaml.org,2002:float" when value?.GetValueKind() != JsonValueKind.Number =>
                throw Mistagged(scalar),
            "tag:yaml.org,2002:bool" when value?.GetValueKind() is not (JsonValueKind.True or JsonValueKind.False) =>
                throw Mistagged(scalar),
            "tag:yaml.org,2002:null" => null,
            _ => value,
        };
    }

    private JsonValue Binary(Scalar scalar)
    {
        try
        {
            return JsonValue.Create(Encoding.UTF8.GetString(Convert.FromBase64String(scalar.Value)));
        }
        catch (FormatException error)
        {
            throw Reject(scalar.Start, "!!binary is not base64", "encode the bytes with base64", error);
        }
    }

    private JsonNode? Expand(AnchorAlias alias, int depth)
    {
        if (!_anchors.TryGetValue(alias.Value, out var node))
        {
            throw Reject(
                alias.Start, $"alias *{alias.Value} has no anchor &{alias.Value} above it",
                "define the anchor first, or put the text in quotes if it is not an alias");
        }

        Count(node, alias.Start, depth);
        if (_aliasedNodes > AliasedNodesMax)
        {
            throw Reject(
                alias.Start, $"aliases repeat more than {AliasedNodesMax} values",
                "write the document out instead of nesting aliases");
        }

        if (_aliasedLength > AliasedLengthMax)
        {
            throw Reject(
                alias.Start,
                $"aliases repeat more than {AliasedLengthMax} characters, which is more than the server accepts",
                "use fewer aliases, or keep the long text in one place");
        }

        return node?.DeepClone();
    }

    private JsonNode? RegisterAnchor(string? anchor, JsonNode? node)
    {
        // Register the anchor only once the node is complete, so that a recursive alias is reported as unknown.
        if (!string.IsNullOrEmpty(anchor)) _anchors[anchor] = node;
        return node;
    }

    // The server has the same limit, which also prevents stack overflows.
    private void RequireDepth(Mark place, int depth)
    {
        if (depth >= DocumentReader.DepthMax)
        {
            throw Reject(place, $"nested more than {DocumentReader.DepthMax} levels deep", "flatten the document");
        }
    }

    private void Count(JsonNode? node, Mark alias, int depth)
    {
        _aliasedNodes++;
        if (node is JsonObject or JsonArray) RequireDepth(alias, depth);
        switch (node)
        {
            case JsonObject fields:
                foreach (var (key, value) in fields)
                {
                    _aliasedLength += key.Length;
                    Count(value, alias, depth + 1);
                }

                break;
            case JsonArray items:
                foreach (var item in items) Count(item, alias, depth + 1);
                break;
            case JsonValue value when value.TryGetValue<string>(out var text):
                _aliasedLength += text.Length;
                break;
        }
    }

    // The parser stops at a tab, either as the next token or within the indentation of a scalar that began above.
    private void RejectTab(YamlException error)
    {
        foreach (var at in (Mark[])[error.Start, error.End])
        {
            if (at.Index >= _text.Length || _text[at.Index] != '\t') continue;
            throw Reject(at, "a tab is used as indentation", "use spaces: YAML does not allow tabs there");
        }
    }

    // Text copied from web pages often has no-break spaces, which YAML treats as part of a word.
    private void RejectNoBreakSpace(long firstLine, long lastLine)
    {
        long number = 0;
        foreach (var line in _text.AsSpan().EnumerateLines())
        {
            if (++number > lastLine) return;
            var at = number < firstLine ? -1 : line.IndexOf(NoBreakSpace);
            if (at < 0 || line[..at].TrimEnd(' ') is not ([] or [.., ':' or '-'])) continue;
            throw new ManifestException(
                _file, number, at + 1, "a no-break space (U+00A0) is used as a space", "replace it with a plain space");
        }
    }

    private ManifestException Mistagged(Scalar scalar) =>
        Reject(scalar.Start, $"\"{scalar.Value}\" does not fit its tag"
            + $" {scalar.Tag!.Replace("tag:yaml.org,2002:", "!!", StringComparison.Ordinal)}",
            "correct the value or remove the tag");

    private ManifestException Reject(Mark at, string problem, string remedy, Exception? inner = null) =>
        new(_file, LineOf(at), at.Column + 1, problem, remedy, inner);

    private static long LineOf(Mark mark) => mark.Line + 1;

    private static (long, long) PlaceOf(Mark mark) => (LineOf(mark), mark.Column + 1);

    private static string Lower(string message) =>
        message.Length == 0
            ? "broken"
            : char.ToLower(message[0], CultureInfo.InvariantCulture) + message[1..].TrimEnd('.');

    private static string RemedyFor(string message) => message switch
    {
        _ when message.Contains("Mapping values", StringComparison.Ordinal) =>
            "check the indentation of this line and the one above, and quote text that contains \": \"",
        _ when message.Contains("quoted scalar", StringComparison.Ordinal) =>
            "close the quotation mark that was opened here",
        _ when message.Contains("flow", StringComparison.Ordinal)
            || message.Contains("node content", StringComparison.Ordinal) =>
            "close every [ and { that was opened, and quote text that contains : ? [ ] { }",
        _ when message.Contains("anchor or alias", StringComparison.Ordinal) =>
            "name an anchor with only letters, digits, - and _, or quote text that starts with * or &",
        _ when message.Contains("start any token", StringComparison.Ordinal) =>
            "put the text in quotes: it begins with a character that means something else in YAML",
        _ when message.Contains("expected", StringComparison.Ordinal) =>
            "check the indentation here: fields of one object start in the same column",
        _ => "check this line and the one above",
    };
}
