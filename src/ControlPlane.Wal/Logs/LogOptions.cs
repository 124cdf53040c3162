namespace ControlPlane.Wal.Logs;

/// <summary>Settings for the WAL's segment files.</summary>
public sealed record LogOptions
{
    /// <summary>
    /// The size of a new segment. 16 MiB is half a second of writes at 30 MB/s. If too low, syncs often wait for a new
    /// file. If too high, the first start allocates more disk space, and compaction frees it later.
    /// </summary>
    public long SegmentBytes { get; init; } = 16L << 20;

    /// <summary>
    /// The maximum number of freed segments kept for reuse, so that writes go to already allocated blocks. With 0,
    /// every rollover allocates a file. The WAL keeps at most one more than its last compaction freed (ADR 153).
    /// </summary>
    public int SpareSegmentsMax { get; init; } = 64;

    /// <summary>The number of files kept for <see cref="WriteAheadLog.PermitReserve"/>.</summary>
    public int ReserveSegments { get; init; }

    /// <summary>The size of each. 4 MiB holds the largest object, or some thousand ordinary writes.</summary>
    public long ReserveSegmentBytes { get; init; } = 4L << 20;
}
