namespace ControlPlane.Replica;

/// <summary>
/// The version of the log, snapshot and message formats that a binary supports. It is incremented when older binaries
/// could not read the new format. The cluster's version floor follows once every member supports it.
/// </summary>
internal static class VersionLevel
{
    /// <summary>The level of this binary, which also supports all lower levels.</summary>
    /// <remarks>
    /// Level 1 has disk IDs and removed IDs in configurations. Level 2 adds <see cref="OverheadCounts"/> and
    /// <see cref="SnapshotVersion3"/>. Level 3 adds <see cref="Encryption"/>.
    /// </remarks>
    public const int Current = 3;

    /// <summary>
    /// From this floor on, the quota includes memory overhead. All members must switch at the same log entry, the one
    /// that raises the floor.
    /// </summary>
    public const int OverheadCounts = 2;

    /// <summary>From this floor on, snapshots are written with content version 3.</summary>
    public const int SnapshotVersion3 = 2;

    /// <summary>
    /// From this floor on, Secrets are encrypted on disk. A cluster without a key stays below it, and can roll back.
    /// </summary>
    public const int Encryption = 3;
}
