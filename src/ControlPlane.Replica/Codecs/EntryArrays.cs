namespace ControlPlane.Replica.Codecs;

/// <summary>Makes the arrays that hold entries of the log, apart from the records of the store (ADR 58).</summary>
/// <remarks>Entries stay in memory until the next snapshot and then die together. Among the records, the garbage
/// collector would copy each twice, and they would leave holes there that it cannot fill.</remarks>
internal static class EntryArrays
{
    // The heap of pinned objects takes a lock for each array. A single small write does not pay for that.
    private const int PinnedSizeMin = 4 << 10;

    // The runtime has a heap of its own for these, and can compact it.
    private const int LargeObjectSize = 85_000;

    /// <summary>An array with any content, for the caller to fill.</summary>
    public static byte[] New(int sizeBytes) =>
        GC.AllocateUninitializedArray<byte>(sizeBytes, pinned: sizeBytes is >= PinnedSizeMin and < LargeObjectSize);
}
