using System.CommandLine;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli;

/// <summary>The argument and flags with which <c>apply</c>, <c>diff</c> and <c>plan</c> name manifests.</summary>
internal sealed class ManifestOptions
{
    public Argument<string[]> Plain { get; } = new("files")
    {
        Description = "Files or directories, as with -f",
        HelpName = "FILE|DIR",
        Arity = ArgumentArity.ZeroOrMore,
    };

    public Option<string[]> Named { get; } = new("--filename", "-f")
    {
        Description = "File, directory, or - for standard input; can be repeated",
        HelpName = "FILE|DIR|-",
    };

    public Option<bool> Recursive { get; } = RecursiveOption();

    public static Option<bool> RecursiveOption() =>
        new("--recursive", "-R") { Description = "Also read the subdirectories of a directory" };

    /// <exception cref="InputException">No path is given.</exception>
    public Task<IReadOnlyList<ManifestItem>> ReadAsync(ParseResult parsed, Terminal terminal, CancellationToken stop)
    {
        string[] paths = [.. parsed.GetValue(Named) ?? [], .. parsed.GetValue(Plain) ?? []];
        if (paths.Length > 0) return Manifests.ReadAsync(paths, terminal.In, stop, parsed.GetValue(Recursive));
        var verb = parsed.CommandResult.Command.Name;
        throw new InputException($"nothing to {verb}: specify a file, a directory, or - for standard input");
    }
}
