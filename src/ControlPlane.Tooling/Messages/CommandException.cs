namespace ControlPlane.Tooling.Messages;

/// <summary>
/// Fails a command with exit code 1. The message is written to standard error and should give the cause and the next
/// step.
/// </summary>
internal sealed class CommandException(string message) : Exception(message);
