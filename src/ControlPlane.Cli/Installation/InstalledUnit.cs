using System.CommandLine;
using System.Text.RegularExpressions;
using ControlPlane.Cli.Hosting;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Cli.Installation;

/// <summary>A systemd unit that <c>controlplane install</c> wrote, and the settings of its process.</summary>
/// <param name="Data">The absolute path of the data directory, or null if none is set.</param>
/// <param name="Runtime">An agent's <c>--runtime</c>, or null.</param>
internal sealed partial record InstalledUnit(string UnitPath, string? Data, string? Runtime)
{
    /// <summary>Reads the unit of the <c>server</c> or <c>agent</c> command, or returns null if it has none.</summary>
    public static InstalledUnit? Find(Command command)
    {
        var path = InstallCommand.UnitPathOf(command.Name);
        return File.Exists(path) ? Read(path, command) : null;
    }

    internal static InstalledUnit Read(string path, Command command)
    {
        var lines = File.ReadAllText(path).Replace("\\\n", " ").Split('\n');
        var directory = ValueOf(lines, "WorkingDirectory")?.Replace("%%", "%") ?? "/";
        var words = Word().Matches(ValueOf(lines, "ExecStart") ?? "").Select(word => Unquoted(word.Value));
        var flags = command.Parse([.. words.Skip(2)]);
        var variables = ValueOf(lines, "EnvironmentFile")?.TrimStart('-') is { } file && File.Exists(file)
            ? File.ReadAllLines(file) : [];
        var isAgent = command.Name == "agent";
        var settings = (isAgent ? AgentFlags.Table : ServerFlags.Table).Read(
            flags, setting => ValueOf(variables, setting.Variable)?.Trim('"', '\''), directory);
        var data = settings.Find(isAgent ? AgentFlags.Data : ServerFlags.Data);
        return new(path, data is null ? null : Path.GetFullPath(data, directory),
            isAgent ? settings[AgentFlags.Runtime] : null);
    }

    private static string? ValueOf(string[] lines, string key) =>
        lines.LastOrDefault(line => line.StartsWith($"{key}=", StringComparison.Ordinal))?[(key.Length + 1)..];

    // The inverse of InstallCommand.Quoted.
    private static string Unquoted(string word) => Escape().Replace(
        word is ['"', .. var inner, '"'] ? inner : word, escape => escape.Value == @"\n" ? "\n" : escape.Value[1..]);

    [GeneratedRegex("""
        "(\\.|[^"\\])*"|\S+
        """)]
    private static partial Regex Word();

    [GeneratedRegex(@"\\.|%%|\$\$")]
    private static partial Regex Escape();
}
