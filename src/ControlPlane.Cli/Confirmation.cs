using System.CommandLine;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli;

/// <summary>The question that a typed command asks before it destroys data. Scripts are never asked.</summary>
internal sealed class Confirmation(Terminal terminal)
{
    public Option<bool> Option { get; } =
        new("--yes", "-y") { Description = "Do not ask on a terminal before data is destroyed" };

    /// <param name="loss">What is destroyed, worded to follow "This deletes".</param>
    /// <exception cref="UserException">The user did not agree.</exception>
    public Task RequireAsync(ParseResult parsed, string loss, CancellationToken stop) =>
        AskAsync(parsed, $"This deletes {loss}.", stop);

    /// <param name="consequence">A sentence.</param>
    /// <exception cref="UserException">The user did not agree.</exception>
    public async Task AskAsync(ParseResult parsed, string consequence, CancellationToken stop)
    {
        if (!terminal.CanPrompt || parsed.GetValue(Option)) return;
        terminal.Error.Write($"{consequence} Continue? [y/N] ");
        var answer = await BoundedInput.ReadLineAsync(terminal.In, stop);
        if (answer?.Trim().ToLowerInvariant() is "y" or "yes") return;
        throw new UserException("canceled; nothing was changed. To skip the question, add --yes");
    }
}
