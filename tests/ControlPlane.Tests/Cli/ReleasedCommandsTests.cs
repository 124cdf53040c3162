using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli;

/// <summary>Removing a released command or flag breaks scripts, and needs an upgrade step.</summary>
public sealed class ReleasedCommandsTests
{
    private const string ListPath = "tests/ControlPlane.Tests/Cli/released-commands.txt";

    [Fact]
    public void Every_released_command_and_flag_is_still_there()
    {
        var root = CommandTree.Create(new Terminal(TextWriter.Null, TextWriter.Null, TextReader.Null));
        var released = Repository.Read(ListPath).Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.Contains("controlplane agent --token-file", released);
        var current = Paths(root, "controlplane").Distinct().Order(StringComparer.Ordinal).ToList();
        Assert.Empty(released.Except(current));
        if (Environment.GetEnvironmentVariable("RECORD_RELEASE") == "1")
        {
            File.WriteAllLines(Path.Combine(Repository.Root, ListPath), current);
        }
    }

    private static IEnumerable<string> Paths(Command command, string path) =>
    [
        path,
        .. command.Options.SelectMany(option => option.Aliases.Prepend(option.Name)).Select(flag => $"{path} {flag}"),
        .. command.Subcommands.SelectMany(
            child => child.Aliases.Prepend(child.Name).SelectMany(name => Paths(child, $"{path} {name}"))),
    ];
}
