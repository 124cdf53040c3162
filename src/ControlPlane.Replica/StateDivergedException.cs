namespace ControlPlane.Replica;

/// <summary>
/// Thrown when this member's state differs from the majority's, because its memory or disk is corrupt or its binary
/// applies entries differently. The member must stop serving.
/// </summary>
public sealed class StateDivergedException(string message) : Exception(message);
