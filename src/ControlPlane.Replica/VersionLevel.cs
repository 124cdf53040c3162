namespace ControlPlane.Replica;

/// <summary>
/// The version of the log, snapshot and message formats that a binary supports. It is incremented when older binaries
/// could not read the new format. The cluster's version floor follows once every member supports it.
/// </summary>
public static class VersionLevel
{
    /// <summary>The level of this binary, which also supports all lower levels.</summary>
    /// <remarks>
    /// Level 1 has disk IDs and removed IDs in configurations. Level 2 adds <see cref="OverheadCounts"/> and
    /// <see cref="SnapshotVersion3"/>. Level 3 adds <see cref="Encryption"/>. Each later level has all that is new
    /// in one release: 4 in 0.3.0, 5 in 0.4.0, 6 in 0.5.0, 7 in 0.6.0, and 8 in 0.7.0.
    /// </remarks>
    public const int Current = 8;

    /// <summary>
    /// The highest floor that a cluster reaches on its own. A higher one needs
    /// <see cref="IVersionedStore.AllowedLevel"/>, so that an upgrade can still be rolled back after its last server.
    /// </summary>
    public const int AutomaticMax = 3;

    /// <summary>
    /// From this floor on, the quota includes memory overhead. All members must switch at the same log entry, the one
    /// that raises the floor.
    /// </summary>
    public const int OverheadCounts = 2;

    /// <summary>From this floor on, snapshots are written with content version 3.</summary>
    public const int SnapshotVersion3 = 2;

    /// <summary>
    /// From this floor on, Secrets are encrypted on disk if there is a key. A cluster without one skips this level.
    /// </summary>
    public const int Encryption = 3;

    /// <summary>A peer of this level decodes the leader's list of stalled members.</summary>
    public const int StallReports = 8;

    /// <summary>A peer of this level accepts the announcement of a move (ADR 247).</summary>
    public const int Moves = 8;

    /// <summary>From this floor on, a transaction can be exempt from the quota.</summary>
    public const int QuotaExemption = 8;
}
