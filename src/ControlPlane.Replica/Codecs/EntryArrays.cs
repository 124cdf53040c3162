namespace ControlPlane.Replica.Codecs;

/// <summary>Allocates the arrays for log entries in a different GC heap than the store's records (ADR 58).</summary>
/// <remarks>
/// Entries live until the next snapshot and are then released together. In the regular heap the GC would copy each
/// twice, and they would leave gaps among the records that it cannot fill.
/// </remarks>
internal static class EntryArrays
{
    // The pinned object heap takes a lock per allocation, which is not worthwhile for one small write.
    private const int PinnedSizeMin = 4 << 10;

    // Arrays of this size go to the large object heap, which can be compacted.
    private const int LargeObjectSize = 85_000;

    /// <summary>Allocates an uninitialized array.</summary>
    public static byte[] New(int sizeBytes) =>
        GC.AllocateUninitializedArray<byte>(sizeBytes, pinned: sizeBytes is >= PinnedSizeMin and < LargeObjectSize);
}
