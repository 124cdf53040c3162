namespace ControlPlane.Hosting;

/// <summary>Bounds the garbage in a large heap. The runtime lets the heap double between two whole collections, which
/// at a million pods is several gigabytes (ADR 58).</summary>
/// <remarks>The log in memory does not count as growth: a collection cannot free it. It counts once a snapshot has made
/// it garbage, so the collection comes when it frees the most.</remarks>
internal static class GrowthCollection
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // Below this, the garbage is not worth the processor time.
    private const long HeapBytesMin = 1L << 30;

    // Smaller: less memory, and more time in collections. A store that fills grows by some 30 % between two snapshots.
    private const double GrowthMax = 1.4;

    public static async Task RunAsync(Func<long> logSizeBytes, CancellationToken cancellationToken)
    {
        // The collection that was the last when another was asked for. While it still is, that other one is running.
        var askedAfter = -1L;
        var (measuredAfter, aliveBytes) = (-1L, 0L);
        using var timer = new PeriodicTimer(Interval);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                var (background, blocking) =
                    (GC.GetGCMemoryInfo(GCKind.Background), GC.GetGCMemoryInfo(GCKind.FullBlocking));
                var last = background.Index > blocking.Index ? background : blocking;
                var (heapBytes, logBytes) = (GC.GetTotalMemory(forceFullCollection: false), logSizeBytes());
                if (last.Index != measuredAfter)
                {
                    (measuredAfter, aliveBytes) = (last.Index, last.HeapSizeBytes - last.FragmentedBytes - logBytes);
                }

                var isDue = heapBytes >= HeapBytesMin && heapBytes - logBytes >= aliveBytes * GrowthMax;
                if (!isDue || last.Index == askedAfter) continue;
                askedAfter = last.Index;
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            }
        }
        catch (OperationCanceledException)
        {
            // The server stops.
            return;
        }
    }
}
