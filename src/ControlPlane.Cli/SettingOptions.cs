using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Cli;

/// <summary>Connects a <see cref="SettingTable"/> to the command line, the environment and a config file.</summary>
internal static class SettingOptions
{
    /// <summary>Adds a flag for each setting that is not a secret.</summary>
    public static void AddFlagsTo(this SettingTable table, Command command, bool hasConfigFile = true)
    {
        foreach (var row in table.Rows.Where(row => !row.IsSecret))
        {
            command.Add(new Option<string?>(row.Flag)
            {
                Description = row.Help,
                HelpName = row.Placeholder,
                Arity = row is Setting<bool> ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne,
                DefaultValueFactory = row.Default is null ? null : _ => row.Default,
            });
        }

        if (!hasConfigFile) return;
        command.Add(new Option<string?>(SettingTable.ConfigFlag)
        {
            Description = "YAML file of settings, each named like its flag: `name: s1`. Flags and CONTROLPLANE_… "
                + "variables take precedence.",
            HelpName = "FILE",
        });
    }

    /// <summary>
    /// Reads each setting from its flag, or else the environment (<c>CONTROLPLANE_PEER_LISTEN</c>), or else the
    /// <c>--config</c> file (<c>peer-listen: …</c>).
    /// </summary>
    /// <param name="variables">Reads a setting's variable. Null for this process's environment.</param>
    /// <param name="directory">The base of a relative <c>--config</c> path, if not the working directory.</param>
    /// <exception cref="UserException">
    /// The file is unreadable, is not a map, or has an unknown key. A misspelled setting must not be ignored.
    /// </exception>
    public static Settings Read(
        this SettingTable table, ParseResult flags, Func<Setting, string?>? variables = null, string directory = "")
    {
        variables ??= row => row.FromEnvironment;
        var file = Given(flags, SettingTable.ConfigFlag);
        var values = file is null ? [] : ReadFile(table, directory, file);
        return table.Rows.Aggregate(new Settings(table),
            (settings, row) => ValueOf(row) is { } text ? settings.With(row, text) : settings);

        string? ValueOf(Setting row)
        {
            if (Given(flags, row.Flag) is { } flag) return flag;
            if (variables(row) is { Length: > 0 } variable) return variable;
            return values[row.Name] switch
            {
                null => null,
                JsonValue scalar => scalar.ToString(),
                JsonArray list => string.Join(',', list.Select(item => item?.ToString())),
                _ => throw new UserException($"--config {file}: \"{row.Name}\" must be a value or a list"),
            };
        }
    }

    private static string? Given(ParseResult flags, string flag) => flags.CommandResult.Children.OfType<OptionResult>()
        .FirstOrDefault(result => result.Option.Name == flag) switch
    {
        { Tokens: [.., var last] } => last.Value,
        { Implicit: false, Option.Arity.MinimumNumberOfValues: 0 } => "true",
        _ => null,
    };

    private static JsonObject ReadFile(SettingTable table, string directory, string file)
    {
        JsonNode? document;
        try
        {
            var bytes = BoundedInput.ReadBytes(Path.Combine(directory, file));
            var documents = YamlDocuments.Read(bytes, file);
            if (documents.Count > 1) throw new UserException($"--config {file} has several documents; merge them");
            document = documents.FirstOrDefault()?.Root;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ManifestException)
        {
            throw new UserException($"--config {file}: {exception.Message}");
        }

        if (document is not JsonObject values)
        {
            throw new UserException($"--config {file}: expected a map of settings such as `name: s1`");
        }

        var known = table.Rows.Select(row => row.Name).Order(StringComparer.Ordinal).ToList();
        foreach (var (name, _) in values)
        {
            if (known.Contains(name)) continue;
            throw new UserException(
                $"--config {file}: unknown setting \"{name}\"; valid settings: {string.Join(", ", known)}");
        }

        return values;
    }
}
