using System.Text.Json.Nodes;
using ControlPlane.Importing.Sources;

namespace ControlPlane.Importing.Compose;

/// <summary>Merges the files under <c>include</c> into a project. Their paths stay relative to themselves.</summary>
/// <param name="warnings">Also receives the files that cannot be read.</param>
internal sealed class ComposeIncludes(ICollection<string> warnings)
{
    // Ends a cycle, and files that include each other many times over.
    private const int FilesMax = 100;

    private static readonly string[] Sections = ["services", "volumes", "networks", "secrets", "configs"];

    /// <summary>The absolute paths of all files that were merged.</summary>
    public List<string> Files { get; } = [];

    /// <summary>The files with the defaults of the included projects' variables.</summary>
    public List<string> EnvFiles { get; } = [];

    /// <summary>Of each included service, the absolute path of its project's directory.</summary>
    public Dictionary<string, string> Homes { get; } = [];

    /// <param name="document">Modified: its <c>extends</c> are resolved too, and it overrides what it includes.</param>
    public void Resolve(JsonObject document, string file)
    {
        ComposeMerge.ResolveExtends(document, file, warnings);
        if (document["include"] is not JsonArray entries) return;
        foreach (var entry in entries)
        {
            if (Read(entry, file) is not { } included) continue;
            foreach (var section in Sections.Where(included.Has))
            {
                document[section] = ComposeMerge.Merge(included[section], document[section]);
            }
        }

        document.Remove("include");
        document["services"] ??= new JsonObject();
    }

    private static List<string> TextsOf(JsonNode? node) => node switch
    {
        null => [],
        JsonArray items => [.. items.Select(item => $"{item}")],
        _ => [$"{node}"],
    };

    private JsonObject? Read(JsonNode? entry, string parent)
    {
        var paths = TextsOf(entry is JsonObject ? entry.At("path") : entry)
            .ConvertAll(path => Locate(parent, path));
        if (paths.Count == 0) throw new ImportException($"{parent}: include: an entry has no path; add one");
        var given = entry.TextOrNull("project_directory");
        var home = given is null ? LocalPath.DirectoryOf(paths[0]) : Locate(parent, given);
        JsonObject merged = [];
        foreach (var path in paths)
        {
            if (Files.Count == FilesMax)
            {
                throw new ImportException($"{parent}: include: has a cycle, or over {FilesMax} files; remove some");
            }

            if (SourceFiles.Parse(SourceFiles.ReadReferenced(path) ?? [], path) is not [JsonObject document])
            {
                warnings.Add($"{parent}: include: lost: the services of {path}, which is no local Compose file");
                return null;
            }

            Files.Add(path);
            Resolve(document, path);
            merged = ComposeMerge.Merge(merged, document)!.AsObject();
        }

        var envFiles = TextsOf(entry.At("env_file")).Select(path => Locate(parent, path));
        EnvFiles.AddRange(envFiles.DefaultIfEmpty(LocalPath.Combine(home, ".env")));
        foreach (var (name, _) in merged.Object("services") ?? []) Homes.TryAdd(name, home);
        var prefix = LocalPath.Relative(Locate(parent, "."), home);
        if (prefix != ".") Rebase(merged, prefix);
        return merged;
    }

    private static string Locate(string file, string path) => path.Contains('\0') || path == ""
        ? throw new ImportException($"{file}: include: a path is empty or invalid; correct it")
        : LocalPath.Absolute(SourceFiles.Beside(file, path));

    private static void Rebase(JsonObject document, string prefix)
    {
        foreach (var service in (document.Object("services") ?? []).Select(one => one.Value).OfType<JsonObject>())
        {
            if (service["env_file"] is JsonValue only) service["env_file"] = new JsonArray(only.DeepClone());
            RebaseItems(service["env_file"], "path", Join);
            RebaseItems(service["volumes"], "source", JoinSource);
        }

        var files = ((string[])["secrets", "configs"]).SelectMany(section => document.Object(section) ?? []);
        foreach (var entry in files.Select(one => one.Value).OfType<JsonObject>())
        {
            if (entry.TextOrNull("file") is { } path) entry["file"] = Join(path);
        }

        void RebaseItems(JsonNode? list, string field, Func<string, string> rebase)
        {
            for (var index = 0; index < (list as JsonArray)?.Count; index++)
            {
                var item = list![index];
                if (item.TextOrNull() is { } text) list[index] = rebase(text);
                else if (item.TextOrNull(field) is not { } path) continue;
                else item![field] = item.Text("type") == "bind" ? Join(path) : rebase(path);
            }
        }

        // Without a dot, a mount's source is the name of a volume.
        string JoinSource(string source) => source is ['.' or '$', ..] ? Join(source) : source;

        // Of a variable, only the default is known to be relative.
        string Join(string path) => path switch
        {
            ['/' or '~', ..] => path,
            ['$', ..] => path.Replace(":-./", $":-./{prefix}/"),
            _ => $"./{prefix}/{(path.StartsWith("./") ? path[2..] : path)}",
        };
    }
}
