namespace ControlPlane.Tooling.Messages;

/// <summary>
/// Fails a command with exit code 1. The message is written to standard error and should give the cause and the next
/// step.
/// </summary>
/// <param name="details">
/// The lines after the first. A line break within a string is printed as part of a quotation, because it may be a
/// user's.
/// </param>
internal sealed class CommandException(string message, params IReadOnlyList<string> details)
    : Exception(string.Join('\n', details.Prepend(message)))
{
    /// <summary>The first line, without <see cref="Details"/>.</summary>
    public string Summary { get; } = message;

    public IReadOnlyList<string> Details { get; } = details;
}
