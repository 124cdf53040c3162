namespace ControlPlane.Server.Hosting;

/// <summary>
/// Triggers full GCs to bound the garbage in a large heap. The runtime lets the heap double between full collections,
/// which at a million pods is several gigabytes (ADR 58).
/// </summary>
/// <remarks>
/// The in-memory Raft log does not count as growth, because a GC cannot free it. It counts once a snapshot has made it
/// garbage, so the GC runs when it frees the most.
/// </remarks>
internal static class HeapGrowthGc
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // Below this heap size, a GC is not worth the CPU time.
    private const long HeapBytesMin = 1L << 30;

    // A lower value trades GC time for memory. A store that is filling up grows by about 30% between snapshots.
    private const double GrowthMax = 1.4;

    public static async Task RunAsync(Func<long> logSizeBytes, CancellationToken cancellationToken)
    {
        // The index of the latest GC at the time of our last request. While it is still the latest, our GC is in
        // progress.
        var requestedAfter = -1L;
        var (measuredAfter, liveBytes) = (-1L, 0L);
        using var timer = new PeriodicTimer(Interval);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            var (background, blocking) =
                (GC.GetGCMemoryInfo(GCKind.Background), GC.GetGCMemoryInfo(GCKind.FullBlocking));
            var last = background.Index > blocking.Index ? background : blocking;
            var (heapBytes, logBytes) = (GC.GetTotalMemory(forceFullCollection: false), logSizeBytes());
            if (last.Index != measuredAfter)
            {
                (measuredAfter, liveBytes) = (last.Index, last.HeapSizeBytes - last.FragmentedBytes - logBytes);
            }

            var isDue = heapBytes >= HeapBytesMin && heapBytes - logBytes >= liveBytes * GrowthMax;
            if (!isDue || last.Index == requestedAfter) continue;
            requestedAfter = last.Index;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }
}
