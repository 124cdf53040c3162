namespace ControlPlane.Wal.Logs;

/// <summary>The type of a WAL record. The values are stored on disk.</summary>
internal enum RecordKind : byte
{
    /// <summary>
    /// A log entry. If its index already exists, it replaces that entry and truncates all later ones.
    /// </summary>
    Entry = 1,

    /// <summary>The term, the vote (an 8-byte payload) and the commit index (in the index field).</summary>
    HardState = 2,

    /// <summary>Entries up to this index and term are covered by a snapshot and may be deleted.</summary>
    Base = 3,

    /// <summary>
    /// Like <see cref="Base"/>, but also discards all entries, because a snapshot from the leader replaced the log.
    /// </summary>
    Reset = 4,
}
