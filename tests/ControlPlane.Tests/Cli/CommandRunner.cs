using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli;

/// <summary>Walks the command tree, and runs commands in this process.</summary>
internal static class CommandRunner
{
    public static RootCommand NewTree() =>
        CommandTree.Create(new Terminal(TextWriter.Null, TextWriter.Null, TextReader.Null));

    /// <summary>Returns a command and its descendants, each with the words that select it.</summary>
    public static IEnumerable<(string[] Path, Command Command)> Walk(Command command, params string[] path) =>
        command.Subcommands.SelectMany(child => Walk(child, [.. path, child.Name])).Prepend((path, command));

    public static async Task<Finished> RunAsync(IReadOnlyList<string> arguments, TextReader? input = null)
    {
        using var deadline = TestTimeout.CreateSource();
        var output = new StringWriter { NewLine = "\n" };
        var error = new StringWriter { NewLine = "\n" };
        var terminal = new Terminal(output, error, input ?? TextReader.Null) { IsOutRedirected = true };
        var exitCode = await CommandTree.RunAsync(CommandTree.Create(terminal), arguments, terminal, deadline.Token);
        return new(exitCode, output.ToString(), error.ToString());
    }

    /// <summary>Writes a kubeconfig whose only context is named <c>test</c>, and returns its path.</summary>
    public static string WriteKubeconfig(Scratch scratch, string server, string token = "test")
    {
        File.WriteAllText(scratch["kubeconfig"], $$$"""
            current-context: test
            clusters: [{name: c, cluster: {server: "{{{server}}}"}}]
            users: [{name: u, user: {token: "{{{token}}}"}}]
            contexts: [{name: test, context: {cluster: c, user: u}}]
            """);
        return scratch["kubeconfig"];
    }
}
