namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The condition that reports whether a VolumeBackup has all the data, and its reasons.</summary>
internal static class BackupOutcome
{
    public const string Condition = "Complete";

    /// <summary>The only reason with which the condition is true.</summary>
    public const string Stored = "Stored";

    /// <summary>It is stored, but has missed files that changed.</summary>
    public const string FilesChanged = "FilesChanged";

    /// <summary>It has failed, because the cluster has no backup storage.</summary>
    public const string NoStorage = "NoStorage";

    /// <summary>Returns the reason. Null if it has failed otherwise, or if a release before 0.8 has ended it.</summary>
    public static string? Of(VolumeCopyStatus status) =>
        status.Conditions.FirstOrDefault(condition => condition.Type == Condition)?.Reason;
}
