using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Apps.Settings;

/// <summary>Reads <c>Appfile.yaml</c>, the optional file beside the Procfile.</summary>
internal static partial class Appfile
{
    public const string FileName = "Appfile.yaml";

    /// <param name="processes">The names of the app's processes, which are the only ones to have settings.</param>
    /// <exception cref="UserException">The file is invalid. The message names the field.</exception>
    public static AppSettings Read(string directory, IEnumerable<string> processes)
    {
        // Ignoring the other spelling would deploy the app without its settings.
        if (MisspelledFilesIn(directory).Contains("Appfile.yml"))
        {
            throw new UserException($"Appfile.yml is not read; rename it to {FileName}");
        }

        var settings = WithLine(directory, root => AppSettings.Validate(root, [.. processes]));
        RailsDatabases.AddTo(settings, directory);
        return settings.Name is null ? settings : settings.WithDirectoryName(Path.GetFileName(directory));
    }

    /// <summary>Returns the field <c>name</c>, or null. Other fields may be invalid.</summary>
    /// <exception cref="UserException">The file is not YAML, or the name is invalid.</exception>
    public static string? ReadName(string directory) => WithLine(directory, root =>
    {
        var name = root.At("name");
        if (name is null) return null;
        return AppName.IsValid(name.Text()) ? name.Text() : throw SettingRule.Invalid("name", name, AppName.Rule);
    });

    /// <summary>Returns the files that look like the settings, if a directory lacks the real file.</summary>
    public static List<string> MisspelledFilesIn(string directory)
    {
        if (!Directory.Exists(directory) || File.Exists(Path.Combine(directory, FileName))) return [];
        var names = new DirectoryInfo(directory).EnumerateFiles().Select(file => file.Name);
        return [.. names.Where(name => Lookalike().IsMatch(name))];
    }

    // Reads the file's content, and adds the line to the error of a field.
    private static T WithLine<T>(string directory, Func<JsonNode, T> read)
    {
        var document = Parse(directory);
        try
        {
            return read(document?.Root.DeepClone() ?? new JsonObject());
        }
        catch (UserException error) when (document?.Locate(SettingRule.FieldOf(error) ?? "") is { } place)
        {
            throw new UserException($"{error.Summary} (line {place.Line})");
        }
    }

    private static ManifestDocument? Parse(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path)) return null;
        var documents = YamlDocuments.Read(LineFile.ReadBytes(path), FileName);
        if (documents.Count > 1) throw new UserException($"{FileName} has several documents; merge them");
        return documents.Count == 0 ? null : documents[0];
    }

    [GeneratedRegex(@"^appfile(\.(ya?ml|json))?\z", RegexOptions.IgnoreCase)]
    private static partial Regex Lookalike();
}
