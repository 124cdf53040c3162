using System.Text.Json.Nodes;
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
        var content = new MemoryStream();
        var buffer = new byte[1 << 16];
        while (content.Length <= DocumentBytesMax && file.Read(buffer) is > 0 and var count)
        {
            content.Write(buffer, 0, count);
        }

        return content.Length <= DocumentBytesMax ? Parse(content.ToArray(), path)
            : throw new ImportException($"{path}: is larger than {DocumentBytesMax >> 20} MiB; split it up");
    }

    public static List<JsonNode> Parse(byte[] content, string path) =>
        [.. YamlDocuments.ReadUntyped(content, path).Select(document => document.Root)];

    /// <summary>Resolves a path that is relative to a file.</summary>
    public static string Beside(string file, string path) => Path.Combine(Path.GetDirectoryName(file) ?? "", path);

    /// <summary>Returns a file's content, or null if it is missing, a directory, or larger than 512 KiB.</summary>
    public static byte[]? ReadReferenced(string path) => !File.Exists(path) ? null
        : (File.ResolveLinkTarget(Path.GetFullPath(path), returnFinalTarget: true) ?? new FileInfo(path)) switch
        {
            // Pipes and devices have no length, and opening one could block.
            FileInfo { Exists: true, Length: 0 } => [],
            FileInfo { Exists: true, Length: <= ReferencedBytesMax } => File.ReadAllBytes(path),
            _ => null,
        };
}
