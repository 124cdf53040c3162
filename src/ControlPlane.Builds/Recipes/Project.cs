using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Builds.Recipes;

/// <summary>The files that go into an app's image, as recipes see them.</summary>
/// <param name="paths">Relative to <paramref name="directory"/>, with slashes.</param>
internal sealed class Project(string directory, IReadOnlyList<string> paths)
{
    // Enough for any manifest. Of a lock file, only the header is needed.
    public const int ReadMaxChars = 1 << 20;

    private readonly HashSet<string> _paths = [.. paths];

    public IReadOnlyList<string> Paths => paths;

    /// <summary>The commands of the processes, one on each line. They show what the build must write.</summary>
    public string Commands { get; set; } = "";

    /// <summary>One for each file that <see cref="ReadIfValid"/> has ignored.</summary>
    public SortedSet<string> Warnings { get; } = new(StringComparer.Ordinal);

    /// <summary>All paths except those of installed dependencies and hidden directories.</summary>
    public IEnumerable<string> Sources => paths.Where(path =>
        !IsInDependency(path) && !path.Split('/').SkipLast(1).Any(parent => parent.StartsWith('.')));

    public static bool IsInDependency(string path) =>
        path.Split('/').SkipLast(1).Any(parent => parent is "node_modules" or "site-packages" or "vendor");

    public bool Has(string path) => _paths.Contains(path);

    /// <summary>Returns those of the paths that exist.</summary>
    public List<string> Existing(params string[] candidates) => [.. candidates.Where(Has)];

    /// <summary>Returns the start of a text file with LF line endings, or an empty string if there is none.</summary>
    public string Read(string path)
    {
        var file = new FileInfo(Path.Combine(directory, path));
        if (!Has(path) || !file.Exists) return "";
        if (file.LinkTarget is not null) file = new(file.ResolveLinkTarget(returnFinalTarget: true)!.FullName);

        // A pipe has no length, and opening it would block.
        if (!file.Exists || file.Length == 0) return "";
        using var reader = file.OpenText();
        var buffer = new char[Math.Min(file.Length, ReadMaxChars)];
        return new string(buffer, 0, reader.ReadBlock(buffer)).ReplaceLineEndings("\n");
    }

    /// <summary>
    /// Returns the first group of a pattern's first match in a file, or null. <c>^</c> matches at each line. Not for
    /// JSON, YAML or TOML, which have parsers.
    /// </summary>
    public string? Find(string path, string pattern)
    {
        var match = Regex.Match(Read(path), pattern, RegexOptions.Multiline);
        return match.Success ? match.Groups[1].Value.Trim() : null;
    }

    /// <summary>
    /// Parses JSON, YAML or else TOML, by the extension. Returns null for an invalid file, which the build may not use.
    /// </summary>
    public JsonNode? ReadIfValid(string path) => OrWarn(() => Path.GetExtension(path) switch
    {
        ".json" => ReadJson(path),
        ".yaml" or ".yml" => ParseYaml(Read(path), path),
        _ => TomlDocument.Parse(Read(path), path),
    });

    /// <summary>Returns a top-level scalar of a YAML file that may be too large to parse, or null.</summary>
    public string? ReadYamlScalar(string path, string key)
    {
        var line = Array.Find(Read(path).Split('\n'), one => one.StartsWith(key, StringComparison.Ordinal));
        return OrWarn(() => ParseYaml(line ?? "", path)).TextOrNull(key);
    }

    /// <summary>Returns the objects, arrays and strings of a JSON file, or null if it is missing or empty.</summary>
    /// <exception cref="UserException">The file is invalid.</exception>
    public JsonNode? ReadJson(string path)
    {
        var options = new JsonDocumentOptions
        {
            CommentHandling = JsonCommentHandling.Skip,
            AllowTrailingCommas = true,
        };
        try
        {
            var text = Read(path);
            if (text.Length == 0) return null;
            using var document = JsonDocument.Parse(text, options);
            return NodeOf(document.RootElement);
        }
        catch (JsonException invalid)
        {
            throw new UserException($"{path}:{invalid.LineNumber + 1}: invalid JSON; correct it");
        }
        catch (InvalidOperationException)
        {
            throw new UserException($"{path}: a \\u escape is only half of a surrogate pair; correct it");
        }
    }

    private static JsonNode? ParseYaml(string text, string path) =>
        YamlDocuments.ReadUntyped(Encoding.UTF8.GetBytes(text), path) is [var first, ..] ? first.Root : null;

    private JsonNode? OrWarn(Func<JsonNode?> parse)
    {
        try
        {
            return parse();
        }
        catch (Exception invalid) when (invalid is UserException or ManifestException)
        {
            Warnings.Add($"ignoring {invalid.Message}");
            return null;
        }
    }

    // JsonNode.Parse rejects duplicate keys. As in npm, the last one wins.
    private static JsonNode? NodeOf(JsonElement element)
    {
        if (element.ValueKind == JsonValueKind.String) return JsonValue.Create(element.GetString());
        if (element.ValueKind == JsonValueKind.Array)
        {
            return new JsonArray([.. element.EnumerateArray().Select(NodeOf)]);
        }

        if (element.ValueKind != JsonValueKind.Object) return null;
        var map = new JsonObject();
        foreach (var property in element.EnumerateObject()) map[property.Name] = NodeOf(property.Value);
        return map;
    }
}
