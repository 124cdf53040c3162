namespace ControlPlane.Hosting;

/// <summary>Bounds the garbage in a large heap. The runtime lets the heap double between two whole collections, which
/// at a million pods is several gigabytes (ADR 58).</summary>
internal static class GrowthCollection
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // Below this, the garbage is not worth the processor time.
    private const long HeapBytesMin = 1L << 30;

    // Smaller: less memory, and more time in collections.
    private const double GrowthMax = 1.25;

    public static async Task RunAsync(CancellationToken cancellationToken)
    {
        // The collection that was the last when another was asked for. While it still is, that other one is running.
        var askedAfter = -1L;
        using var timer = new PeriodicTimer(Interval);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                var (background, blocking) =
                    (GC.GetGCMemoryInfo(GCKind.Background), GC.GetGCMemoryInfo(GCKind.FullBlocking));
                var last = background.Index > blocking.Index ? background : blocking;
                var dueBytes = Math.Max(HeapBytesMin, (last.HeapSizeBytes - last.FragmentedBytes) * GrowthMax);
                if (last.Index == askedAfter || GC.GetTotalMemory(forceFullCollection: false) < dueBytes) continue;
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
