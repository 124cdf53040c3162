using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;
using ControlPlane.Server.Messages;

namespace ControlPlane.Server.Configuration;

/// <summary>
/// The values given for the settings in a <see cref="SettingTable"/>. In order of precedence: the flag, the environment
/// (<c>CONTROLPLANE_PEER_LISTEN</c>), and the <c>--config</c> file (<c>peer-listen: …</c>).
/// </summary>
internal sealed class Settings
{
    private readonly ParseResult _flags;
    private readonly string? _file;
    private readonly JsonObject _values;

    private Settings(ParseResult flags, string? file, JsonObject values) =>
        (_flags, _file, _values) = (flags, file, values);

    /// <summary>Reads a setting's environment variable. Replace it to get the settings of another process.</summary>
    public Func<Setting, string?> Variables { get; set; } = setting => setting.FromEnvironment;

    /// <param name="directory">The base of a relative <c>--config</c> path, if not the working directory.</param>
    /// <exception cref="CommandException">
    /// The file is unreadable, is not a map, or has an unknown key. A misspelled setting must not be ignored.
    /// </exception>
    public static Settings Read(ParseResult flags, SettingTable table, string directory = "")
    {
        if (flags.GetValue<string?>(SettingTable.ConfigFlag) is not { } file) return new(flags, null, []);
        JsonNode? document;
        try
        {
            var bytes = File.ReadAllBytes(Path.Combine(directory, file));
            document = YamlDocuments.Read(bytes, file).FirstOrDefault()?.Root;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ManifestException)
        {
            throw new CommandException($"--config {file}: {exception.Message}");
        }

        if (document is not JsonObject values)
        {
            throw new CommandException($"--config {file}: expected a map of settings such as `name: s1`");
        }

        var known = table.Rows.Select(row => row.Name).Order(StringComparer.Ordinal).ToList();
        foreach (var (name, _) in values)
        {
            if (known.Contains(name)) continue;
            throw new CommandException(
                $"--config {file}: unknown setting \"{name}\"; valid settings: {string.Join(", ", known)}");
        }

        return new(flags, file, values);
    }

    /// <summary>Returns the value of a setting, or null if it is not set.</summary>
    public string? this[Setting setting]
    {
        get
        {
            if (_flags.GetValue<string?>(setting.Flag) is { } flag) return flag;
            if (Variables(setting) is { Length: > 0 } value) return value;
            return _values[setting.Name] switch
            {
                null => null,
                JsonValue scalar => scalar.ToString(),
                JsonArray list => string.Join(',', list.Select(item => item?.ToString())),
                _ => throw new CommandException($"--config {_file}: \"{setting.Name}\" must be a value or a list"),
            };
        }
    }

    /// <summary>Returns whether the value came from the command line.</summary>
    public bool IsFlag(Setting setting) => _flags.GetValue<string?>(setting.Flag) is not null;

    /// <exception cref="UsageException">The setting is not set.</exception>
    public string Required(Setting setting) => this[setting] ?? throw new UsageException(
        $"{setting.Flag} is required (as a flag, as {setting.Variable}, or in the {SettingTable.ConfigFlag} file)");
}
