using System.CommandLine;

namespace ControlPlane.Cli;

/// <summary>Suggests the command that an unknown word may stand for.</summary>
internal static class CommandHints
{
    // In each row, the closest replacements come first.
    private static readonly string[][] Synonyms =
    [
        ["delete", "remove", "destroy", "revoke", "rm"],
        ["off", "disable"],
        ["on", "enable"],
        ["cancel", "stop", "kill"],
        ["status", "describe", "list", "show", "info", "get", "ls"],
        ["add", "create", "new"],
    ];

    /// <summary>Returns a suffix for the error, or "" if nothing is close.</summary>
    public static string For(string typed, Command parent)
    {
        var commands = parent.Subcommands.Where(command => !command.Hidden).ToList();
        var names = commands.ConvertAll(command => command.Name);
        var synonym = Synonyms.Where(row => row.Contains(typed)).SelectMany(row => row).FirstOrDefault(names.Contains);
        var nested = commands.Where(command => command.Subcommands.Any(one => one.Name == typed && !one.Hidden))
            .Select(command => $"{command.Name} {typed}").FirstOrDefault();
        return (synonym ?? nested) is { } meant ? $"; did you mean \"{meant}\"?" : Hints.DidYouMean(typed, names);
    }
}
