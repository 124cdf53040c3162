namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Fails a backup, restore or move. Users read the message in the object's status and in an event, so it should give
/// the cause and the next step.
/// </summary>
internal sealed class VolumeCopyException(string message) : Exception(message)
{
    /// <summary>The node whose agent disconnected, if that is the cause.</summary>
    public string? DisconnectedNode { get; init; }

    /// <summary>A reason of <see cref="Api.Kinds.VolumeCopies.BackupOutcome"/>, or null.</summary>
    public string? Reason { get; init; }
}
