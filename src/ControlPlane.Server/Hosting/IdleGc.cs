namespace ControlPlane.Server.Hosting;

/// <summary>
/// Returns memory to the OS after a burst of work. The runtime collects only on allocation, so an idle server or
/// agent would keep the garbage from lists, large objects and deleted pods for hours.
/// </summary>
internal static class IdleGc
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    // A large cluster's heartbeats would otherwise cause a full collection every few intervals.
    private static readonly TimeSpan LargeHeapInterval = TimeSpan.FromMinutes(5);

    // The idle threshold per interval. Heartbeats, Lease renewals and a few users allocate less than this.
    private const long IdleAllocationBytes = 50_000_000;

    // Less garbage than this is not worth a pause.
    private const long GarbageBytesMin = 100_000_000;

    // A server that allocates less than this per interval has no users, so much less garbage is worth a pause.
    private const long QuietAllocationBytes = 1_000_000, QuietGarbageBytesMin = 4_000_000;

    // Compacting takes over 1 s of CPU per live gigabyte, and a leader that stalls for 0.5 s loses leadership. Larger
    // heaps are left to the runtime.
    private const long LiveBytesMax = 100_000_000;

    /// <param name="recentBytes">Allocated in the last interval.</param>
    /// <param name="garbageBytes">Allocated since the last collection by this class.</param>
    public static bool IsDue(long recentBytes, long garbageBytes, long heapBytes) =>
        (recentBytes <= IdleAllocationBytes && garbageBytes >= GarbageBytesMin)
        || (recentBytes <= QuietAllocationBytes && garbageBytes >= Math.Max(QuietGarbageBytesMin, heapBytes / 3));

    /// <summary>Returns whether a pause is safe: the heap is small, and the server is still idle.</summary>
    public static bool CanCompact(long recentBytes, long liveBytes) =>
        recentBytes <= IdleAllocationBytes && liveBytes <= LiveBytesMax;

    /// <param name="dropCaches">Runs before each compaction, unless it is null.</param>
    public static async Task RunAsync(Action? dropCaches, CancellationToken cancellationToken)
    {
        var allocated = 0L;
        var collected = 0L;
        using var timer = new PeriodicTimer(Interval);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            var before = allocated;
            allocated = GC.GetTotalAllocatedBytes();
            if (!IsDue(allocated - before, allocated - collected, GC.GetTotalMemory(false))) continue;
            collected = allocated;
            var previous = GC.GetGCMemoryInfo(GCKind.Background).Index;
            // Only a full GC measures the live size. A background one pauses for a few milliseconds. If it has not
            // finished by the next tick, the size still includes the garbage.
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            await timer.WaitForNextTickAsync(cancellationToken);
            var heap = GC.GetGCMemoryInfo(GCKind.Background);
            var live = heap.Index > previous ? heap.HeapSizeBytes - heap.FragmentedBytes : GC.GetTotalMemory(false);
            if (live > LiveBytesMax) await Task.Delay(LargeHeapInterval, TimeProvider.System, cancellationToken);
            if (!CanCompact(GC.GetTotalAllocatedBytes() - collected, live)) continue;
            dropCaches?.Invoke();
            // The only mode that releases memory immediately.
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }
    }
}
