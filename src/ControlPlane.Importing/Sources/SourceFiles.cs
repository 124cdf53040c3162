using System.Text.Json.Nodes;
using System.Text.Unicode;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Importing.Sources;

/// <summary>Reads the imported files, and the local files that they refer to.</summary>
internal static class SourceFiles
{
    private const int DocumentBytesMax = 16 << 20;

    // Leaves room for base64 in a ConfigMap or Secret.
    private const int ReferencedBytesMax = 512 << 10;

    /// <summary>Reads the JSON or YAML documents of a file or a pipe.</summary>
    public static List<JsonNode> ReadDocuments(string path)
    {
        using var file = path == "-" ? Console.OpenStandardInput() : File.OpenRead(path);
        return BoundedInput.ReadOrNull(file, DocumentBytesMax) is { } content ? Parse(content, path)
            : throw new ImportException($"{path}: is larger than {DocumentBytesMax >> 20} MiB; split it up");
    }

    public static List<JsonNode> Parse(byte[] content, string path) =>
        [.. YamlDocuments.ReadUntyped(content, path).Select(document => document.Root)];

    /// <summary>Resolves a path that is relative to a file.</summary>
    public static string Beside(string file, string path) => LocalPath.Combine(LocalPath.DirectoryOf(file), path);

    /// <summary>
    /// Returns the files below a directory by relative path, or null unless it has only a few small text files.
    /// </summary>
    public static SortedDictionary<string, byte[]>? ReadTextFiles(string directory)
    {
        const int EntriesMax = 32;
        if (!Directory.Exists(directory)) return null;
        var files = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        try
        {
            var entries = new DirectoryInfo(directory).EnumerateFileSystemInfos("*", SearchOption.AllDirectories);
            foreach (var (index, entry) in entries.Index())
            {
                // The names of a volume's items may not start with two dots.
                if (index == EntriesMax || entry.LinkTarget is not null || entry.Name is ['.', '.', ..]) return null;
                if (entry is DirectoryInfo || IsPlaceholder(entry.Name)) continue;
                if (ReadReferenced(entry.FullName) is not { } content || !IsText(content)) return null;
                files[LocalPath.Relative(directory, entry.FullName)] = content;
            }
        }
        catch (UnauthorizedAccessException)
        {
            return null;
        }

        return files.Values.Sum(content => content.Length) is > 0 and <= ReferencedBytesMax ? files : null;

        static bool IsText(byte[] content) => Utf8.IsValid(content) && Array.IndexOf(content, (byte)0) < 0;
    }

    /// <summary>Returns whether a file exists only so that Git keeps its directory.</summary>
    public static bool IsPlaceholder(string name) => name is ".gitkeep" or ".keep" or ".gitignore";

    /// <summary>Returns a file's content, or null if it is missing, a directory, or larger than 512 KiB.</summary>
    public static byte[]? ReadReferenced(string path) => !File.Exists(path) ? null
        : (File.ResolveLinkTarget(LocalPath.Absolute(path), returnFinalTarget: true) ?? new FileInfo(path)) switch
        {
            // Pipes and devices have no length, and opening one could block.
            FileInfo { Exists: true, Length: 0 } => [],
            FileInfo { Exists: true, Length: <= ReferencedBytesMax } => File.ReadAllBytes(path),
            _ => null,
        };
}
