namespace ControlPlane.Replica;

/// <summary>
/// Thrown when a member cannot start on its data directory, because it belongs to another member, is locked by another
/// process, or is full or corrupt. Nothing was changed. The message states the cause and the remedy.
/// </summary>
public sealed class UnusableDataDirectoryException(string message, Exception? inner = null) : Exception(message, inner);
