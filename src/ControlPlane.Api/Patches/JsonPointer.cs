using System.Globalization;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Patches;

/// <summary>
/// A JSON Pointer (RFC 6901) such as <c>/spec/containers/0/name</c>, with <c>~1</c> for a slash and <c>~0</c> for a
/// tilde. The empty pointer refers to the whole document.
/// </summary>
internal readonly struct JsonPointer
{
    private readonly string[] _tokens;

    private JsonPointer(string[] tokens) => _tokens = tokens;

    public ReadOnlySpan<string> Tokens => _tokens;

    /// <summary>Parses a pointer. Returns an error message, or null on success.</summary>
    public static string? Read(string text, out JsonPointer pointer)
    {
        pointer = new([]);
        if (text.Length == 0) return null;
        if (text[0] != '/') return $"path \"{text}\" must start with \"/\"";
        var tokens = text[1..].Split('/');
        for (var i = 0; i < tokens.Length; i++)
        {
            if (!tokens[i].Contains('~')) continue;
            // The order matters: "~01" decodes to "~1".
            tokens[i] = tokens[i].Replace("~1", "/", StringComparison.Ordinal)
                .Replace("~0", "~", StringComparison.Ordinal);
        }

        pointer = new(tokens);
        return null;
    }

    /// <summary>Returns whether this pointer equals <paramref name="other"/> or is an ancestor of it.</summary>
    public bool Contains(JsonPointer other) => other.Tokens.StartsWith(Tokens);

    /// <summary>
    /// Resolves the tokens to a node, which may be a JSON null. Returns false if the path does not exist.
    /// </summary>
    public static bool TryFind(JsonNode root, ReadOnlySpan<string> tokens, out JsonNode? found)
    {
        found = root;
        foreach (var token in tokens)
        {
            switch (found)
            {
                case JsonObject members when members.TryGetPropertyValue(token, out var member):
                    found = member;
                    break;
                case JsonArray items when TryIndex(token, items.Count, out var index):
                    found = items[index];
                    break;
                default:
                    return false;
            }
        }

        return true;
    }

    /// <summary>Parses an index into <paramref name="count"/> positions. A negative one counts from the end.</summary>
    public static bool TryIndex(string token, int count, out int index)
    {
        if (!int.TryParse(token, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out index)) return false;
        if (index < 0) index += count;
        return index >= 0 && index < count;
    }
}
