namespace ControlPlane.Server.Hosting;

/// <summary>
/// Keeps the garbage of a small heap proportional to its live size. The runtime's budgets are fixed at startup and suit
/// a large cluster: under writes they let a heap of 20 MiB grow to 100 MiB (ADR 58).
/// </summary>
internal sealed class SmallHeapGc
{
    // A larger heap takes too long to compact, and the runtime's budgets are a smaller part of it.
    public const long HeapBytesMax = 64 << 20;
    private const long LiveBytesMax = 32 << 20;

    private const long BudgetBytesMin = 6 << 20;

    // Full collections may take a twentieth of the time, so they become rarer when the CPUs are overloaded.
    private const int RunTimePerPause = 19;

    // Below this growth per interval, the next check can wait.
    private const long QuietBytes = 64 << 10;

    private static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan QuietInterval = TimeSpan.FromMilliseconds(250);

    // The heap size after the last full collection, and after the last one of any generation.
    private long _liveBytes;
    private long _survivedBytes;
    private TimeSpan _nextFullAt;

    public static async Task RunAsync(CancellationToken cancellationToken)
    {
        var pacer = new SmallHeapGc();
        var time = TimeProvider.System;
        var heapBytes = 0L;
        var started = time.GetTimestamp();
        var interval = BusyInterval;
        while (true)
        {
            await time.WaitForRoundAsync(interval, cancellationToken);
            var before = heapBytes;
            heapBytes = GC.GetTotalMemory(forceFullCollection: false);
            var isBusy = heapBytes <= HeapBytesMax && Math.Abs(heapBytes - before) >= QuietBytes;
            var backedOff = 2 * interval < QuietInterval ? 2 * interval : QuietInterval;
            interval = isBusy ? BusyInterval : backedOff;
            var now = time.GetElapsedTime(started);
            if (pacer.DueGeneration(heapBytes, now) is not { } generation) continue;
            GC.Collect(generation, GCCollectionMode.Forced, blocking: true, compacting: true);
            pacer.OnCollected(generation, GC.GetTotalMemory(false), now, time.GetElapsedTime(started));
        }
    }

    /// <summary>Returns the generation to collect, or null.</summary>
    public int? DueGeneration(long heapBytes, TimeSpan now)
    {
        // The runtime collects too.
        _liveBytes = Math.Min(_liveBytes, heapBytes);
        _survivedBytes = Math.Min(_survivedBytes, heapBytes);
        if (heapBytes > HeapBytesMax || _liveBytes > LiveBytesMax) return null;
        var budgetBytes = Math.Max(BudgetBytesMin, _liveBytes / 3);
        if (heapBytes - _survivedBytes < budgetBytes) return null;
        return _survivedBytes - _liveBytes >= budgetBytes && now >= _nextFullAt ? 2 : 0;
    }

    public void OnCollected(int generation, long heapBytes, TimeSpan start, TimeSpan end)
    {
        _survivedBytes = heapBytes;
        if (generation == 2)
        {
            _liveBytes = heapBytes;
            _nextFullAt = end + (RunTimePerPause * (end - start));
        }
    }
}
