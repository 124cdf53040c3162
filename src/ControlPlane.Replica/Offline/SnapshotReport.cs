namespace ControlPlane.Replica.Offline;

/// <summary>A summary of a fully verified snapshot file.</summary>
/// <param name="ClusterId">Null for a snapshot from a data directory, which does not contain it.</param>
/// <param name="Members">The cluster members when the snapshot was taken.</param>
/// <param name="Index">The last included log index.</param>
/// <param name="StateHash">Equal on all members at the same revision, unless Secrets are encrypted.</param>
/// <param name="Prefixes">Key counts by prefix, in descending order.</param>
public sealed record SnapshotReport(
    Guid? ClusterId,
    IReadOnlyList<PeerAddress> Members,
    int VersionFloor,
    long Index,
    long Term,
    long Revision,
    long CompactionFloor,
    long KeyCount,
    int LeaseCount,
    ulong StateHash,
    long SizeBytes,
    IReadOnlyList<PrefixCount> Prefixes)
{
    /// <summary>The key that a server needs to read the Secrets, or null if none is encrypted.</summary>
    public string? EncryptionKeyId { get; init; }
}

/// <param name="Prefix">Ends with a slash, or is empty for keys without one.</param>
/// <param name="ValueBytes">The total size of the values, in bytes.</param>
public sealed record PrefixCount(string Prefix, long KeyCount, long ValueBytes);
