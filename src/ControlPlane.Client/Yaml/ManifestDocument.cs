using System.Text.Json.Nodes;

namespace ControlPlane.Client.Yaml;

/// <summary>One document in a manifest file.</summary>
/// <param name="Root">The content. Never null, because empty documents are skipped.</param>
/// <param name="File">The file name as the user gave it.</param>
/// <param name="Line">The 1-based line on which the content starts.</param>
public sealed record ManifestDocument(JsonNode Root, string File, long Line)
{
    /// <summary>
    /// Maps a field path to its position, to locate server errors. Set by <see cref="YamlDocuments"/>.
    /// </summary>
    internal Func<string, (long Line, long Column)?>? Positions { get; init; }

    /// <summary>
    /// Returns the position of a field such as <c>spec.template.spec.containers[0].image</c>, or of its closest
    /// existing ancestor, or null if there is none.
    /// </summary>
    public (long Line, long Column)? Locate(string field)
    {
        for (var path = field; path.Length > 0; path = path[..Math.Max(0, path.LastIndexOfAny(['.', '[']))])
        {
            if (Positions?.Invoke(path) is { } place) return place;
        }

        return null;
    }
}
