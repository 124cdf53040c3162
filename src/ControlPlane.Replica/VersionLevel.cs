namespace ControlPlane.Replica;

/// <summary>The version of log, snapshots and messages that a program understands. A number goes up when an older
/// program could not read what a newer one writes; the group's floor follows when every member runs a program that
/// can.</summary>
internal static class VersionLevel
{
    /// <summary>The level of this program; it understands all lower ones too.</summary>
    /// <remarks>1: members with disks and removed ids in configurations. 2: <see cref="OverheadCounts"/>, and
    /// <see cref="SnapshotVersion3"/>.</remarks>
    public const int Current = 2;

    /// <summary>From this floor on the quota counts more than the bytes of keys and values. Members must begin with it
    /// at the same entry of the log, the one that raises the floor.</summary>
    public const int OverheadCounts = 2;

    /// <summary>From this floor on, snapshots are written with content version 3.</summary>
    public const int SnapshotVersion3 = 2;
}
