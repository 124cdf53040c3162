using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Client.Yaml;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Settings;

/// <summary>The optional file beside the Procfile. It is stored with each release.</summary>
internal sealed partial record AppSettings(JsonObject Document)
{
    public const string FileName = "Appfile.yaml";

    /// <summary>What <see cref="IsAppName"/> accepts, for messages.</summary>
    public const string NameRule = "at most 32 lowercase letters, digits and hyphens, starting with a letter";

    /// <summary>Added to a file that has a name: its directory's name, by which a rename is recognized.</summary>
    public const string DirectoryKey = "directory";

    public JsonObject? Of(string process) => Document.Object("processes", process);

    /// <summary>Returns a copy in which a section is replaced, or removed if the new one is empty.</summary>
    public AppSettings With(string section, JsonObject? content)
    {
        var document = Document.DeepClone().AsObject();
        if (content is { Count: > 0 }) document[section] = content.DeepClone();
        else document.Remove(section);
        return new(document);
    }

    /// <exception cref="UserException">The file is invalid. The message names the field.</exception>
    public static AppSettings Read(string directory, IEnumerable<string> processes)
    {
        var root = ReadRoot(directory);
        CheckMap(root["build"], "build.", ["command", "dockerfile", "config", "cache", "cpu", "memory"]);
        CheckDatabases(root["databases"]);
        CheckSchedules(root.Object("schedules"), processes);
        var schedules = (root.Object("schedules") ?? []).Select(schedule => schedule.Key).ToList();
        CheckMap(root["processes"], "processes.", [.. processes, .. schedules, "run"], hasFields: false);
        foreach (var (name, process) in root.Object("processes") ?? [])
        {
            CheckMap(process, $"processes.{name}.", name switch
            {
                Procfile.Web => ["cpu", "memory", "volumes", "replicas", "health"],
                _ when name == Procfile.Release || schedules.Contains(name) => ["cpu", "memory", "volumes"],
                _ => ["cpu", "memory", "volumes", "replicas"],
            });
            foreach (var (volume, mount) in process.Object("volumes") ?? [])
            {
                var field = $"processes.{name}.volumes.{volume}.";
                CheckMap(mount, field, ["path", "size"]);
                if (mount.At("path") is null) throw Invalid($"{field}path", null, "a path that starts with /");
            }
        }

        if (root["name"] is not null) root[DirectoryKey] = Path.GetFileName(directory);
        return new(root);
    }

    /// <summary>Returns the field <c>name</c>, or null. Other fields may be invalid.</summary>
    /// <exception cref="UserException">The file is not YAML, or the name is invalid.</exception>
    public static string? ReadName(string directory)
    {
        var name = Parse(directory).At("name");
        if (name is null) return null;
        return IsAppName(name.Text()) ? name.Text() : throw Invalid("name", name, NameRule);
    }

    public static bool IsAppName(string name) => AppName().IsMatch(name);

    /// <summary>Returns the files that look like the settings, if a directory lacks the real file.</summary>
    public static List<string> MisspelledFilesIn(string directory)
    {
        if (!Directory.Exists(directory) || File.Exists(Path.Combine(directory, FileName))) return [];
        var names = new DirectoryInfo(directory).EnumerateFiles().Select(file => file.Name);
        return [.. names.Where(name => Lookalike().IsMatch(name))];
    }

    private static JsonObject ReadRoot(string directory)
    {
        // Ignoring the other spelling would deploy the app without its settings.
        if (MisspelledFilesIn(directory).Contains("Appfile.yml"))
        {
            throw new UserException($"Appfile.yml is not read; rename it to {FileName}");
        }

        var root = Parse(directory);
        CheckMap(root, "", ["name", "from", "user", "hosts", "build", "processes", "databases", "schedules"]);
        return root.AsObject();
    }

    private static JsonNode Parse(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path)) return new JsonObject();
        var documents = YamlDocuments.Read(LineFile.ReadBytes(path), FileName);
        if (documents.Count > 1) throw new UserException($"{FileName} has several documents; merge them");
        return documents.Count == 0 ? new JsonObject() : documents[0].Root.DeepClone();
    }

    private static void CheckMap(JsonNode? node, string prefix, string[] keys, bool hasFields = true)
    {
        if (node is null) return;
        if (node is not JsonObject map) throw Invalid(prefix is "" ? "the content" : prefix[..^1], node, "a mapping");
        foreach (var (key, value) in map)
        {
            if (!keys.Contains(key))
            {
                throw new UserException($"{FileName}: {prefix}{Excerpt.Of(key, 60)} is unknown; "
                    + $"use one of: {string.Join(", ", keys)}");
            }

            if (!hasFields || value is null) continue;
            var (isValid, expected) = key switch
            {
                "from" or "command" or "dockerfile" => (value.TextOrNull() is not null, "a string"),
                "user" or "replicas" => (value.Number() is >= 0 and <= int.MaxValue, "an integer of 0 or more"),
                "name" => (IsAppName(value.Text()), NameRule),
                "health" => (value.Text().StartsWith('/') || value.Flag() == false,
                    "a path that starts with /, or false"),
                "path" => (value.Text().StartsWith('/'), "a path that starts with /"),
                "hosts" or "config" =>
                    (value is JsonArray list && list.All(item => item.Text().Length > 0), "a list of names"),
                "cpu" => (Quantity.TryParse(value.ToString(), out var cores) && cores >= Quantity.Zero,
                    "a quantity such as 250m"),

                // 512 and Docker's 512m are valid quantities, but mean 512 bytes and half a byte.
                "memory" or "size" or "cache" => (Quantity.TryParse(value.ToString(), out var bytes)
                    && (bytes == Quantity.Zero || bytes >= Quantity.Parse("1M")), "at least 1M, such as 512Mi"),
                _ => CheckServiceField(key, value) ?? (value is JsonObject, "a mapping"),
            };
            if (!isValid) throw Invalid(prefix + key, value, expected);
        }
    }

    private static UserException Invalid(string field, JsonNode? value, string expected) =>
        new($"{FileName}: {field} is {Excerpt.Of(Fields.Show(value), 60)}; it must be {expected}");

    [GeneratedRegex(@"^appfile(\.(ya?ml|json))?\z", RegexOptions.IgnoreCase)]
    private static partial Regex Lookalike();

    [GeneratedRegex(@"^[a-z]([a-z0-9-]{0,30}[a-z0-9])?\z")]
    private static partial Regex AppName();
}
