namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The parts of <see cref="VolumeCopyStatus.Message"/> that programs may rely on.</summary>
internal static class VolumeCopyMessage
{
    /// <summary>Starts the message of a backup that has succeeded, but has missed files that changed.</summary>
    public const string IncompletePrefix = "incomplete: ";

    /// <summary>Is part of the message of a backup that has succeeded, but does not count as a last copy.</summary>
    public const string Unsafe = "this backup is not safe, because the backup directory lacks its mount";

    /// <summary>Is part of the message of a backup that has failed because the cluster has no destination.</summary>
    public const string Off = "volume backups are off";

    public static bool IsOff(string? message) => message?.Contains(Off, StringComparison.Ordinal) == true;

    public static bool IsUnsafe(string? message) => message?.Contains(Unsafe, StringComparison.Ordinal) == true;

    public static bool IsIncomplete(string? message) =>
        message?.StartsWith(IncompletePrefix, StringComparison.Ordinal) == true;
}
