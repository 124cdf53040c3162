using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Client.Yaml;

/// <summary>
/// Reads YAML and JSON files as Kubernetes does, with YAML 1.1 scalars and JSON as the result, and writes YAML as
/// kubectl prints it.
/// </summary>
public static class YamlDocuments
{
    /// <summary>Parses all non-empty documents in a file, in order.</summary>
    /// <param name="utf8">The file's content. After a byte order mark, it may also be UTF-16 or UTF-32.</param>
    /// <param name="file">The file name for error messages.</param>
    /// <exception cref="ManifestException">The file cannot be parsed.</exception>
    public static IReadOnlyList<ManifestDocument> Read(ReadOnlySpan<byte> utf8, string file) => Read(utf8, file, false);

    /// <inheritdoc cref="Read(ReadOnlySpan{byte}, string)"/>
    public static IReadOnlyList<ManifestDocument> Read(string text, string file) => Read(text, file, false);

    /// <summary>
    /// Parses a file that is not a manifest. Unquoted YAML values such as <c>no</c> and <c>1.10</c> stay strings.
    /// </summary>
    /// <inheritdoc cref="Read(ReadOnlySpan{byte}, string)"/>
    public static IReadOnlyList<ManifestDocument> ReadUntyped(ReadOnlySpan<byte> utf8, string file) =>
        Read(utf8, file, isUntyped: true);

    /// <summary>Parses a request body, in which the last of a YAML mapping's duplicate keys wins.</summary>
    /// <param name="repeatedKeys">Receives each key that has replaced another value.</param>
    /// <inheritdoc cref="Read(ReadOnlySpan{byte}, string)"/>
    public static IReadOnlyList<ManifestDocument> ReadLenient(
        ReadOnlySpan<byte> utf8, string file, ISet<(string Key, long Line)> repeatedKeys) =>
        Read(utf8, file, isUntyped: false, repeatedKeys);

    private static List<ManifestDocument> Read(
        ReadOnlySpan<byte> utf8, string file, bool isUntyped, ISet<(string, long)>? repeatedKeys = null)
    {
        try
        {
            return Read(BoundedInput.Decode(utf8.ToArray(), file), file, isUntyped, repeatedKeys);
        }
        catch (NotTextException invalid)
        {
            throw new ManifestException(file, invalid.Line, 0, NotTextException.Problem, NotTextException.Remedy);
        }
    }

    private static List<ManifestDocument> Read(
        string text, string file, bool isUntyped, ISet<(string, long)>? repeatedKeys = null)
    {
        // In YAML, each document may start with a byte order mark, as it does in concatenated files.
        text = text.TrimStart('\uFEFF').Replace("\n\uFEFF", "\n", StringComparison.Ordinal);
        JsonException? notJson = null;
        var start = text.AsSpan().TrimStart();
        if (start is ['{', ..] or ['/', '/' or '*', ..] || (isUntyped && start is ['[', ..]))
        {
            try
            {
                return [.. JsonComposer.Compose(Encoding.UTF8.GetBytes(text), file).Select(
                    found => new ManifestDocument(found.Root, file, found.Line))];
            }
            catch (JsonException broken)
            {
                // YAML can start with a brace too. Report the JSON error only if parsing as YAML also fails.
                notJson = broken;
            }
        }

        try
        {
            return ReadYaml(text, file, isUntyped, repeatedKeys);
        }
        catch (ManifestException broken) when (Array.FindIndex(
            text.Split('\n'), line => line.StartsWith("```", StringComparison.Ordinal)) is >= 0 and var at)
        {
            throw new ManifestException(
                file, at + 1, 0, "a Markdown code fence", "keep only the lines between the two fences", broken);
        }
        catch (ManifestException) when (notJson is not null)
        {
            throw new ManifestException(
                file, (notJson.LineNumber ?? 0) + 1, (notJson.BytePositionInLine ?? 0)
                    + 1, $"not valid JSON: {ProblemOf(notJson)}", "check this place and the one before it", notJson);
        }
    }

    /// <summary>Formats a document as YAML that round-trips through <see cref="Read(string, string)"/>.</summary>
    /// <param name="sortKeys">Whether to sort keys as kubectl does, instead of keeping the document's order.</param>
    public static string Write(JsonNode? document, bool sortKeys = false) => YamlWriter.Write(document, sortKeys);

    private static List<ManifestDocument> ReadYaml(
        string text, string file, bool isUntyped, ISet<(string, long)>? repeatedKeys)
    {
        var composer = new YamlComposer(text, file) { IsUntyped = isUntyped, RepeatedKeys = repeatedKeys };
        return
        [
            .. composer.Compose().Select((found, i) =>
                new ManifestDocument(found.Root, file, found.Line) { Positions = PositionsIn(text, file, i) }),
        ];
    }

    // Positions are needed only for errors, so compute them lazily by parsing the file again.
    private static Func<string, (long, long)?> PositionsIn(string text, string file, int document)
    {
        Dictionary<string, (long, long)>? positions = null;
        return path =>
        {
            if (positions is null)
            {
                positions = new(StringComparer.Ordinal);
                new YamlComposer(text, file, positions) { PositionsDocumentIndex = document }.Compose();
            }

            return positions.TryGetValue(path, out var place) ? place : null;
        };
    }

    private static string ProblemOf(JsonException broken)
    {
        var message = broken.Message;
        var end = message.IndexOf(" LineNumber:", StringComparison.Ordinal);
        return (end < 0 ? message : message[..end]).TrimEnd('.');
    }
}
