namespace ControlPlane.Wal.Logs;

/// <summary>The layout of the log's files.</summary>
public sealed record LogOptions
{
    /// <summary>Size of a new segment. 16 MiB: half a second of writes at 30 MB/s. Too small: syncs often wait for a
    /// new file. Too large: a first start takes the room at once, and compaction frees it late.</summary>
    public long SegmentBytes { get; init; } = 16L << 20;

    /// <summary>Emptied segments kept for later rolls, so that a sync writes into blocks the file already owns. 0: each
    /// roll allocates a file. The log keeps at most one more than its last compaction freed (ADR 61).</summary>
    public int SpareSegmentsMax { get; init; } = 64;
}
