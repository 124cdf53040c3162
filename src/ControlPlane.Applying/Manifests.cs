using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Applying;

/// <summary>One object from the user's manifest files.</summary>
/// <param name="Body">The object as written.</param>
/// <param name="Document">The source document.</param>
internal sealed record ManifestItem(JsonObject Body, ManifestDocument Document)
{
    public GroupVersionKind Kind => GroupVersionKind.From(Body.Text("apiVersion"), Body.Text("kind"));

    public string Name => Body.Text("metadata", "name");

    public string Namespace => Body.Text("metadata", "namespace");

    /// <summary>The name for output, such as <c>job.batch/pi</c>.</summary>
    public string Label => $"{$"{Kind.Kind.ToLowerInvariant()}.{Kind.Group}".TrimEnd('.')}/{Name}";

    /// <summary>The location for error messages, such as <c>pi.yaml:3</c>.</summary>
    public string Location => $"{Document.File}:{Document.Line}";
}

/// <summary>Reads the files and directories given with <c>-f</c>.</summary>
internal static class Manifests
{
    private const int FileSizeMaxBytes = 128 << 20;

    private static readonly string[] Extensions = [".yaml", ".yml", ".json"];

    /// <summary>Reads all objects, with files in name order and lists flattened.</summary>
    /// <param name="paths">
    /// Files, directories, or <c>-</c> for <paramref name="input"/>.
    /// </param>
    /// <exception cref="ManifestException">A file is malformed, or an object lacks a required field.</exception>
    /// <exception cref="UserException">A path does not exist or contains no objects.</exception>
    public static async Task<IReadOnlyList<ManifestItem>> ReadAsync(
        IEnumerable<string> paths, TextReader input, CancellationToken cancellationToken, bool isRecursive = false)
    {
        var manifests = new List<ManifestItem>();
        foreach (var path in paths)
        {
            if (path == "-")
            {
                Collect(YamlDocuments.Read(await BytesOfAsync(input, cancellationToken), "standard input"), manifests);
                continue;
            }

            foreach (var file in FilesOf(path, isRecursive))
            {
                Collect(YamlDocuments.Read(BoundedInput.ReadBytes(file, FileSizeMaxBytes), file), manifests);
            }
        }

        if (manifests.Count == 0)
        {
            throw new UserException(
                $"no objects in {string.Join(", ", paths)}: the files are empty or contain only comments");
        }

        return manifests;
    }

    /// <summary>Reads the objects of one file's content, with lists flattened.</summary>
    /// <param name="file">The name for error messages.</param>
    /// <exception cref="ManifestException">It is malformed, or an object lacks a required field.</exception>
    public static IReadOnlyList<ManifestItem> Parse(ReadOnlySpan<byte> content, string file)
    {
        var manifests = new List<ManifestItem>();
        Collect(YamlDocuments.Read(content, file), manifests);
        return manifests;
    }

    /// <summary>Sorts manifests so that dependencies come first. The sort is stable.</summary>
    public static IEnumerable<ManifestItem> Ordered(IEnumerable<ManifestItem> manifests) =>
        manifests.OrderBy(manifest => RankOf(manifest.Kind.Kind));

    /// <summary>Returns a number that is lower for a kind on which others depend.</summary>
    public static int RankOf(string kind) => kind switch
    {
        "Namespace" or "CustomResourceDefinition" => 0,
        "PriorityClass" or "RuntimeClass" or "StorageClass" or "LimitRange" => 1,
        "ServiceAccount" or "Secret" or "ConfigMap" => 1,
        "Workload" => 2,
        "CompositePodGroup" => 3,
        "PodGroup" => 4,
        _ => 5,
    };

    /// <summary>Returns the quick-start manifests that are embedded in the binary.</summary>
    public static IReadOnlyList<ManifestItem> Demo() => Embedded("demo.yaml");

    /// <summary>Returns the manifests of a file that the project embeds under this name.</summary>
    public static IReadOnlyList<ManifestItem> Embedded(string name)
    {
        using var stream = typeof(Manifests).Assembly.GetManifestResourceStream(name)!;
        using var reader = new StreamReader(stream);
        var manifests = new List<ManifestItem>();
        Collect(YamlDocuments.Read(reader.ReadToEnd(), name), manifests);
        return manifests;
    }

    // Prefer the raw bytes, so that standard input supports the same encodings as files.
    private static async Task<byte[]> BytesOfAsync(TextReader input, CancellationToken cancellationToken)
    {
        if (input is not StreamReader reader)
        {
            return Encoding.UTF8.GetBytes(await input.ReadToEndAsync(cancellationToken));
        }

        // A read of the console ignores cancellation.
        var reading = Task.Run(
            () => BoundedInput.ReadBytes(reader.BaseStream, "standard input", FileSizeMaxBytes), cancellationToken);
        return await reading.WaitAsync(cancellationToken);
    }

    private static IEnumerable<string> FilesOf(string path, bool isRecursive)
    {
        if (File.Exists(path)) return [path];
        if (!Directory.Exists(path)) throw new UserException($"the path \"{path}\" does not exist");
        var files = Walk(path, isRecursive)
            .Where(file => Extensions.Contains(Path.GetExtension(file))).Order(StringComparer.Ordinal).ToList();
        return files.Count > 0 ? files
            : throw new UserException($"no {string.Join(", ", Extensions)} files in \"{path}\"");
    }

    // Like kubectl, it follows no link to a directory, which could form a cycle.
    private static IEnumerable<string> Walk(string directory, bool isRecursive)
    {
        var files = Directory.EnumerateFiles(directory);
        if (!isRecursive) return files;
        var children = Directory.EnumerateDirectories(directory)
            .Where(child => new DirectoryInfo(child).LinkTarget is null);
        return files.Concat(children.SelectMany(child => Walk(child, isRecursive)));
    }

    private static void Collect(IReadOnlyList<ManifestDocument> documents, List<ManifestItem> manifests)
    {
        foreach (var document in documents)
        {
            if (document.Root is not JsonObject body)
            {
                throw new ManifestException(
                    document.File, document.Line, 0, "not an object", "an object begins with apiVersion: and kind:");
            }

            Add(body, document, manifests);
        }
    }

    private static void Add(JsonObject body, ManifestDocument document, List<ManifestItem> manifests)
    {
        if (Path.GetFileNameWithoutExtension(document.File) == "kustomization" && body["kind"] is null)
        {
            throw new ManifestException(document.File, document.Line, 0, "this file is input for Kustomize",
                "run: kubectl apply -k DIR, or pipe kubectl kustomize DIR into this command with -f -");
        }

        Require(body, document, "apiVersion", "for example apiVersion: batch/v1");
        Require(body, document, "kind", "for example kind: Job");
        if (body["kind"]!.GetValue<string>().EndsWith("List", StringComparison.Ordinal)
            && body["items"] is JsonArray items)
        {
            foreach (var item in items)
            {
                if (item is not JsonObject inner)
                {
                    throw new ManifestException(document.File, document.Line,
                        0, "an item of the list is not an object", "each item begins with apiVersion: and kind:");
                }

                // The API omits kind and apiVersion from the items of a typed list.
                if (body.Text("kind") is not "List" and var list)
                {
                    inner.DefaultText("apiVersion", body.Text("apiVersion"));
                    inner.DefaultText("kind", list[..^"List".Length]);
                }

                Add(inner, document, manifests);
            }

            return;
        }

        if (body["metadata"] is not (null or JsonObject) and var metadata)
        {
            throw new ManifestException(document.File, document.Locate("metadata")?.Line ?? document.Line, 0,
                $"metadata is {Excerpt.Of(metadata.ToString(), 60)}, not an object",
                metadata.ToString().Contains('\u00A0')
                    ? "replace the no-break space (U+00A0) in it with a plain space"
                    : "write name: NAME below it, with a space after the colon");
        }

        // Applying overwrites the namespace and the annotations, so the server would never see a wrong type there.
        foreach (var field in (ReadOnlySpan<string>)["name", "namespace", "annotations"])
        {
            var isMap = field == "annotations";
            if (body["metadata"]?[field] is not { } value
                || value.GetValueKind() == (isMap ? JsonValueKind.Object : JsonValueKind.String))
            {
                continue;
            }

            throw new ManifestException(document.File, document.Locate($"metadata.{field}")?.Line ?? document.Line, 0,
                $"metadata.{field} is {Excerpt.Of(value.ToJsonString(), 60)}, not {(isMap ? "a map" : "a string")}",
                isMap ? "write KEY: VALUE pairs below it" : "write it as a string in quotes");
        }

        manifests.Add(new(body, document));
    }

    private static void Require(JsonObject body, ManifestDocument document, string field, string example)
    {
        if (body[field] is JsonValue value
            && value.GetValueKind() == JsonValueKind.String && value.GetValue<string>().Length > 0)
        {
            return;
        }

        throw new ManifestException(document.File,
            document.Locate(field)?.Line ?? document.Line, 0, $"{field} is missing or not a string",
            $"add it, {example}");
    }

    /// <summary>Serializes a document to compact UTF-8 JSON.</summary>
    public static ReadOnlyMemory<byte> Bytes(JsonNode document) => Encoding.UTF8.GetBytes(document.ToJsonString());
}
