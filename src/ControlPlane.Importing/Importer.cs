using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Schemas;
using ControlPlane.Client.Yaml;
using ControlPlane.Importing.Compose;
using ControlPlane.Importing.Schedulers;
using ControlPlane.Importing.Sources;

namespace ControlPlane.Importing;

/// <summary>
/// Detects the formats of files, converts them, and validates the manifests by the server's rules. It only reads local
/// files. Add all files, then call <see cref="Complete"/> once.
/// </summary>
/// <param name="environment">Looks up the variables that Compose files refer to.</param>
internal sealed class Importer(Func<string, string?> environment)
{
    private static readonly string[] AppFields = ["cmd", "args", "container", "containers", "cpus", "mem", "instances"];

    // Kubernetes' limit for all annotations of an object, one of which kubectl apply fills with the manifest.
    private const int AnnotationBytesMax = 256 << 10;

    // As JSON, which takes a fraction of the memory of its nodes.
    private readonly OrderedDictionary<string, (byte[] Manifest, string File)> _manifests = [];
    private readonly Dictionary<string, string> _volumeByClaim = [];
    private readonly List<SourceField> _documents = [];
    private readonly List<ImportedJob> _jobs = [];

    public List<string> Warnings { get; } = [];

    /// <summary>If there are any, the manifests are incomplete.</summary>
    public List<string> Errors { get; } = [];

    /// <summary>Adds files, and the JSON and YAML files in directories and their subdirectories.</summary>
    /// <remarks>A Compose file is merged into the one that is named before it, if it overrides that.</remarks>
    public void AddPaths(IReadOnlyList<string> paths)
    {
        var files = paths.SelectMany(path => !Directory.Exists(path) ? [path]
            : FilesIn(new(path)).Select(file => SlashPath.Combine(path, LocalPath.Relative(path, file))))
            .Distinct().ToList();
        RemoveIncluded(files);
        var known = files.ToHashSet();
        var named = paths.ToHashSet();
        (JsonObject Document, string File)? project = null;
        foreach (var file in files.Except(files.Select(OverrideOf)))
        {
            Try(() =>
            {
                if (file != "-" && !File.Exists(file)) throw new ImportException($"{file}: no such file or directory");
                if (file.EndsWith(".aurora"))
                {
                    throw new ImportException($"{file}: this is Python, which is not run; import the output of: "
                        + "aurora job inspect --write-json");
                }

                var documents = SourceFiles.ReadDocuments(file);
                if (known.Contains(OverrideOf(file)))
                {
                    documents = [.. documents, .. SourceFiles.ReadDocuments(OverrideOf(file))];
                    if (documents.Count > 1) documents = [documents.Aggregate((a, b) => Merge(a, b, file))];
                }
                else if (File.Exists(OverrideOf(file))) Warnings.Add($"{OverrideOf(file)}: not merged; name it too");
                var single = named.Contains(file) && documents is [JsonObject only] ? only : null;
                if (single is not null && project is var (lower, first)
                    && ComposeMerge.Overrides(single, file, lower, first))
                {
                    Warnings.Add($"{file}: merged into {first}, and takes precedence over it");
                    project = (Merge(lower, single, first).AsObject(), first);
                }
                else if (single is not null && ComposeImport.Matches(single))
                {
                    AddProject();
                    project = (single, file);
                }
                else documents.ForEach(document => Add(document, file, isOptional: !named.Contains(file)));
            });
        }

        AddProject();

        void AddProject()
        {
            if (project is var (document, file)) Add(document, file);
        }

        // Compose resolves extends in each file, so an override of a service does not reach those that extend it.
        JsonNode Merge(JsonNode lower, JsonNode upper, string file)
        {
            if (lower is JsonObject fields) ComposeMerge.ResolveExtends(fields, file, Warnings);
            return ComposeMerge.Merge(lower, upper)!;
        }
    }

    /// <param name="isOptional">Whether an unknown format is only a warning.</param>
    public void Add(JsonNode document, string file, bool isOptional = false) => Try(() =>
    {
        if (document is JsonObject fields && ComposeImport.Matches(fields))
        {
            var compose = new ComposeImport(fields, file, Warnings, environment);
            Collect(compose.Convert(_volumeByClaim), file);
            _documents.Add(compose.Project);
            return;
        }

        var root = new SourceField(document, file, Warnings);
        Convert(root, isOptional);
        _documents.Add(root);
    });

    /// <summary>Joins the jobs of all files, warns of the fields that nothing has read, and returns all.</summary>
    public IEnumerable<JsonObject> Complete()
    {
        Try(() =>
        {
            foreach (var group in JobGraph.Groups(_jobs)) Try(() => Collect(JobGraph.Convert(group), group[0].Id.File));
        });
        foreach (var document in Errors.Count == 0 ? _documents : [])
        {
            if (document.Unread.ToList() is [_, ..] paths) document.Warn($"left out: {string.Join(", ", paths)}");
        }

        Warnings.AddRange(_documents.SelectMany(document => document.Losses ?? []));
        return _manifests.Values.Select(entry => JsonNode.Parse(entry.Manifest)!.AsObject());
    }

    // A file that another one includes is part of that project, even if it is named too.
    private static void RemoveIncluded(List<string> files)
    {
        if (files.Count < 2) return;
        var included = new HashSet<string>();
        foreach (var file in files)
        {
            try
            {
                var content = SourceFiles.ReadReferenced(file) ?? [];
                if (content.AsSpan().IndexOf("include"u8) < 0) continue;
                if (SourceFiles.Parse(content, file) is not [JsonObject document]) continue;
                if (!ComposeImport.Matches(document)) continue;
                var includes = new ComposeIncludes([]);
                includes.Resolve(document, file);
                included.UnionWith(includes.Files);
            }
            catch (Exception error) when (IsOfInput(error))
            {
                // The file's conversion reports it.
            }
        }

        files.RemoveAll(file => File.Exists(file) && included.Contains(LocalPath.Absolute(file)));
    }

    private static bool IsOfInput(Exception error) =>
        error is ImportException or ManifestException or IOException or UnauthorizedAccessException;

    private void Convert(SourceField item, bool isOptional)
    {
        const string Unknown = "not a Marathon app, group or pod (id), a Chronos job (name, command), a Metronome job "
            + "(id, run), an Aurora job (task) or a Compose file (services)";
        if (item.IsObject) RequireFilledIn(item["id"].Or(item["name"]));
        if (item.IsList) item.Items.ForEach(one => Convert(one, isOptional));
        else if (Has("run") && item["run"].IsObject) _jobs.Add(MetronomeImport.Convert(item));
        else if (Has("task") && item["task"].IsObject) Collect(new AuroraImport(item).Convert(), item.File);
        else if (Has("name") && !Has("id") && Has("command", "schedule", "parents", "container"))
        {
            _jobs.Add(ChronosImport.Convert(item));
        }
        else if (Has(AppFields) || (item.IsObject && MarathonImport.IsGroup(item)))
        {
            Collect(MarathonImport.Convert(item), item.File);
        }
        // The envelopes of the schedulers' REST APIs.
        else if (Has("app", "jobs")) Convert(item["app"].Or(item["jobs"]), isOptional);
        else if (isOptional) item.LeaveOut(Unknown);
        else if (!item.IsObject && item.Mentions(" * "))
        {
            throw item.Error("is a crontab, which is not imported; write a CronJob for each line, or list them under "
                + "schedules in an app's Appfile.yaml");
        }
        else
        {
            throw item.Error(Has("apiVersion") ? "is already a manifest; use: controlplane apply"
                : $"{Unknown}; for a Heroku app (app.json, Procfile), use: controlplane deploy");
        }

        bool Has(params string[] names) => item.IsObject && names.Any(name => item[name].Exists);
    }

    private static void RequireFilledIn(SourceField name)
    {
        if (!name.IsObject && !name.IsList && (name.Mentions("${") || name.Mentions("{{")))
        {
            throw name.Invalid("has a placeholder; fill in the template first");
        }
    }

    private void Collect(IEnumerable<JsonObject> manifests, string file)
    {
        foreach (var manifest in manifests)
        {
            var key = $"{manifest.Text("kind")} {manifest.Text("metadata", "name")}";
            var json = Encoding.UTF8.GetBytes(manifest.ToJsonString());
            if (_manifests.TryAdd(key, (json, file)))
            {
                Errors.AddRange(ProblemsOf(json).Select(problem => $"{file}: the {key} is invalid: {problem}"));
                if (ApplyProblemOf(manifest, json) is { } problem) Warnings.Add($"{file}: the {key} {problem}");
            }
            else if (!JsonNode.DeepEquals(JsonNode.Parse(json), JsonNode.Parse(_manifests[key].Manifest)))
            {
                Errors.Add($"{file}: {_manifests[key].File} already has a different {key}; rename one, or import "
                    + "them separately for two namespaces");
            }
        }
    }

    // Returns why one of the two kinds of apply rejects a manifest that could be created.
    private static string? ApplyProblemOf(JsonObject manifest, byte[] json)
    {
        if (json.Length > AnnotationBytesMax - 1024)
        {
            return "may be too large for the annotation that a plain apply adds; use: kubectl apply --server-side";
        }

        var portCounts = manifest.Items("spec", "template", "spec", "containers").SelectMany(container => container
            .Items("ports").CountBy(port => $"{port["containerPort"]}/{port.TextOrNull("protocol") ?? "TCP"}"));
        if (portCounts.FirstOrDefault(port => port.Value > 1).Key is not { } repeated) return null;
        return $"has the container port {repeated} twice, which apply --server-side rejects; use a plain kubectl apply";
    }

    private static IEnumerable<string> ProblemsOf(byte[] json)
    {
        var document = JsonNode.Parse(json)!.AsObject();
        var kind = GroupVersionKind.From(document.Text("apiVersion"), document.Text("kind"));
        var resource = KindTable.Served.All.First(served => served.Kind == kind);
        try
        {
            DocumentReader.Clean(document, resource, FieldValidation.Strict, [], new List<string>());
        }
        catch (ApiException invalid)
        {
            return [invalid.Message];
        }

        document.Metadata()["namespace"] = "default";
        CanonicalForm.Apply(document, resource);
        KindTable.RulesOf(resource).Default(document);
        KindTable.RulesOf(resource).PrepareForCreate(document, new(default, $"{Guid.Empty}", User: ""));
        return ObjectValidation.Validate(document, null, resource, null).All
            .Select(error => $"{error.Field}: {error.Message}");
    }

    // Skips hidden entries, and links to directories, which can form a cycle.
    private static IEnumerable<string> FilesIn(DirectoryInfo directory) => directory.EnumerateFileSystemInfos()
        .Where(entry => entry.Name is not (['.', ..] or "node_modules"))
        .OrderBy(entry => entry.Name, StringComparer.Ordinal)
        .SelectMany(entry => entry switch
        {
            DirectoryInfo { LinkTarget: null } inner => FilesIn(inner),
            FileInfo when entry.Extension.ToLowerInvariant() is ".json" or ".yaml" or ".yml" => [entry.FullName],
            _ => [],
        });

    private static string OverrideOf(string file) => LocalPath.WithVariant(file, "override");

    private void Try(Action convert)
    {
        try
        {
            convert();
        }
        catch (Exception error) when (IsOfInput(error))
        {
            Errors.Add(error.Message);
        }
    }
}
