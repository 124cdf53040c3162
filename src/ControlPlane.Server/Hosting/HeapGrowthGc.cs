namespace ControlPlane.Server.Hosting;

/// <summary>
/// Triggers full GCs to bound the garbage in a large heap. The runtime lets the heap double between full collections,
/// which at a million pods is several gigabytes (ADR 58).
/// </summary>
internal static class HeapGrowthGc
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // Below this heap size, a GC is not worth the CPU time.
    private const long HeapBytesMin = 1L << 30;

    // A lower value trades GC time for memory.
    private const double GrowthMax = 1.4;

    public static async Task RunAsync(CancellationToken cancellationToken)
    {
        // The index of the latest GC at the time of our last request. While it is still the latest, our GC is in
        // progress.
        var requestedAfter = -1L;
        using var timer = new PeriodicTimer(Interval);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            var background = GC.GetGCMemoryInfo(GCKind.Background);
            var blocking = GC.GetGCMemoryInfo(GCKind.FullBlocking);
            var last = background.Index > blocking.Index ? background : blocking;
            var heapBytes = GC.GetTotalMemory(forceFullCollection: false);
            var liveBytes = last.HeapSizeBytes - last.FragmentedBytes;
            var isDue = heapBytes >= HeapBytesMin && heapBytes >= liveBytes * GrowthMax;
            if (!isDue || last.Index == requestedAfter) continue;
            requestedAfter = last.Index;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }
}
