namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The parts of <see cref="VolumeCopyStatus.Message"/> that programs may rely on.</summary>
internal static class VolumeCopyMessage
{
    /// <summary>Starts the message of a backup that has succeeded, but has missed files that changed.</summary>
    public const string IncompletePrefix = "incomplete: ";

    public static bool IsIncomplete(string? message) =>
        message?.StartsWith(IncompletePrefix, StringComparison.Ordinal) == true;
}
