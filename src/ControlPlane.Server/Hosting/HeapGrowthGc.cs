namespace ControlPlane.Server.Hosting;

/// <summary>
/// Triggers GCs to bound the garbage in a heap. The runtime lets a large heap double between full collections,
/// which at a million pods is several gigabytes, and lets large documents multiply a small one (ADR 58).
/// </summary>
internal static class HeapGrowthGc
{
    // Writes of large documents leave over 100 MiB of garbage a second.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan SmallHeapInterval = TimeSpan.FromMilliseconds(250);

    // Up to this live size, a GC is cheap enough to run for a fixed amount of garbage.
    private const long SmallLiveBytesMax = 256 << 20, SmallGarbageBytesMax = 32 << 20;

    // Large documents in flight survive gen 0, and a background GC leaves gen 1 alone.
    private const long SmallGen1BytesMax = 24 << 20;

    // Between the small and this heap size, a GC is not worth the CPU time.
    private const long LargeHeapBytesMin = 1L << 30;

    // A lower value trades GC time for memory.
    private const double GrowthMax = 1.4;

    /// <param name="heapBytes">The heap without gen 0 and gen 1.</param>
    /// <param name="liveBytes">What the last full collection left.</param>
    public static bool IsDue(long heapBytes, long liveBytes) => liveBytes <= SmallLiveBytesMax
        ? heapBytes - liveBytes >= SmallGarbageBytesMax
        : heapBytes >= LargeHeapBytesMin && heapBytes >= liveBytes * GrowthMax;

    public static bool IsGen1Due(long gen1Bytes, long liveBytes) =>
        liveBytes <= SmallLiveBytesMax && gen1Bytes >= SmallGen1BytesMax;

    public static async Task RunAsync(CancellationToken cancellationToken)
    {
        // The index of the latest GC at the time of our last request. While it is still the latest, our GC is in
        // progress.
        var requestedAfter = -1L;
        var isSmall = false;
        while (true)
        {
            await TimeProvider.System.WaitForRoundAsync(isSmall ? SmallHeapInterval : Interval, cancellationToken);
            isSmall = GC.GetTotalMemory(forceFullCollection: false) <= SmallHeapGc.HeapBytesMax;
            if (isSmall) continue;
            var background = GC.GetGCMemoryInfo(GCKind.Background);
            var blocking = GC.GetGCMemoryInfo(GCKind.FullBlocking);
            var last = background.Index > blocking.Index ? background : blocking;
            var liveBytes = OldBytesOf(last);
            if (IsGen1Due(GC.GetGCMemoryInfo(GCKind.Ephemeral).GenerationInfo[1].SizeAfterBytes, liveBytes))
            {
                GC.Collect(1, GCCollectionMode.Forced, blocking: true, compacting: true);
            }

            if (!IsDue(OldBytesOf(GC.GetGCMemoryInfo()), liveBytes) || last.Index == requestedAfter) continue;
            requestedAfter = last.Index;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }

    // Gen 2 and the large and pinned object heaps, which only a full GC collects.
    private static long OldBytesOf(GCMemoryInfo collection)
    {
        var bytes = 0L;
        foreach (var generation in collection.GenerationInfo[2..])
        {
            bytes += generation.SizeAfterBytes - generation.FragmentationAfterBytes;
        }

        return bytes;
    }
}
