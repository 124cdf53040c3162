namespace ControlPlane.Replica;

/// <summary>
/// The version of the formats and fields that a binary supports. Each release has its own level, and the cluster's
/// version floor follows once the upgrade is complete (ADR 261).
/// </summary>
public static class VersionLevel
{
    /// <summary>The level of this binary, which reads the data of all lower levels.</summary>
    public const int Current = 9;

    /// <summary>The lowest level that runs beside this one. Its formats are written at any floor.</summary>
    public const int Previous = Current - 1;

    /// <summary>
    /// From the log entry that reaches this floor, the quota includes memory overhead. A replay must switch there too.
    /// </summary>
    internal const int OverheadCounts = 2;

    /// <summary>Data with a lower floor has no encrypted Secrets.</summary>
    internal const int Encryption = 3;
}
