namespace ControlPlane.Tooling.Messages;

/// <summary>An invalid command line. Fails the command with exit code 2 and this message.</summary>
internal sealed class UsageException(string message) : Exception(message);
