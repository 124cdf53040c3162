using System.Text.Json.Nodes;
using Tomlyn;
using Tomlyn.Parsing;
using Tomlyn.Syntax;

namespace ControlPlane.Builds.Recipes;

/// <summary>Converts TOML to JSON nodes. It uses only Tomlyn's syntax tree, which needs no reflection.</summary>
internal static class TomlDocument
{
    // Adding a node costs its depth.
    private const int KeyPartsMax = 32;

    /// <summary>Returns the tables, arrays, strings and Booleans. Other values are null.</summary>
    /// <exception cref="UserException">The syntax is invalid.</exception>
    public static JsonObject Parse(string text, string file)
    {
        var document = ParseSyntax(text, file);
        var root = Fill([], document.KeyValues);
        foreach (var section in document.Tables)
        {
            var path = PartsOf(section.Name!);
            if (section is TableArraySyntax)
            {
                var parent = TableAt(root, path[..^1]);
                if (parent[path[^1]] is not JsonArray tables) parent[path[^1]] = tables = [];
                tables.Add((JsonNode)new JsonObject());
            }

            Fill(TableAt(root, path), section.Items);
        }

        return root;
    }

    private static DocumentSyntax ParseSyntax(string text, string file)
    {
        try
        {
            return SyntaxParser.ParseStrict(text, file, validate: false);
        }
        catch (TomlException invalid)
        {
            var place = invalid.Line is { } line ? $"{file}:{line}" : file;
            throw new UserException($"{place}: invalid or too deeply nested TOML; correct it");
        }
    }

    private static JsonObject Fill(JsonObject table, IEnumerable<KeyValueSyntax> pairs)
    {
        foreach (var pair in pairs)
        {
            var path = PartsOf(pair.Key!);
            TableAt(table, path[..^1])[path[^1]] = NodeOf(pair.Value);
        }

        return table;
    }

    // The name of an array of tables means its last table.
    private static JsonObject TableAt(JsonObject table, string[] path)
    {
        foreach (var name in path)
        {
            table = table[name] is JsonArray and [.., JsonObject last] ? last : table.ObjectOrNew(name);
        }

        return table;
    }

    private static JsonNode? NodeOf(ValueSyntax? value) => value switch
    {
        StringValueSyntax text => JsonValue.Create(text.Value),
        BooleanValueSyntax flag => JsonValue.Create(flag.Value),
        ArraySyntax array => new JsonArray([.. array.Items.Select(item => NodeOf(item.Value))]),
        InlineTableSyntax table => Fill([], table.Items.Select(item => item.KeyValue).OfType<KeyValueSyntax>()),
        _ => null,
    };

    private static string[] PartsOf(KeySyntax key)
    {
        string[] parts = [NameOf(key.Key), .. key.DotKeys.Select(part => NameOf(part.Key))];
        if (parts.Length <= KeyPartsMax) return parts;
        throw new UserException(
            $"{key.Span.FileName}:{key.Span.Start.Line + 1}: a key has more than {KeyPartsMax} parts; shorten it");
    }

    private static string NameOf(BareKeyOrStringValueSyntax? part) =>
        (part as BareKeySyntax)?.Key?.Text ?? (part as StringValueSyntax)?.Value ?? "";
}
