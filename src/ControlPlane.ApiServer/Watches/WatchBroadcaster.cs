using System.Collections.Immutable;

namespace ControlPlane.ApiServer.Watches;

/// <summary>A watcher that can be served by its feed's <see cref="WatchBroadcaster"/>.</summary>
internal interface IBroadcastReceiver
{
    /// <summary>
    /// Reads the cursor and sends its changes. Never blocks or throws. Returns false if the watcher's own task must
    /// continue.
    /// </summary>
    bool TryDeliver();
}

/// <summary>
/// Delivers a feed's new changes to all parked cursors in one loop, which saves waking a task for each (ADR 197). At
/// most one pass runs at a time, on the thread pool.
/// </summary>
internal sealed class WatchBroadcaster(Func<ImmutableArray<WatchCursor>> cursors) : IThreadPoolWorkItem
{
    // A write costs several times as much as one more event in it. So after a pass over many watchers, events
    // accumulate for about as long as its writes take. A longer pause saves little more, and adds to every latency.
    private static readonly TimeSpan PausePerWatcher = TimeSpan.FromMicroseconds(20);
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(4), PauseMax = TimeSpan.FromMilliseconds(30);

    private int _requestCount;

    /// <summary>Returns the time from the end of a pass until the next may start.</summary>
    public static TimeSpan PauseAfter(int watcherCount)
    {
        var pause = PausePerWatcher * watcherCount;
        if (pause < PauseMin) return TimeSpan.Zero;
        return pause < PauseMax ? pause : PauseMax;
    }

    /// <summary>Ensures that a pass starts after this call. Thread-safe.</summary>
    public void Schedule()
    {
        if (Interlocked.Increment(ref _requestCount) == 1) Enqueue();
    }

    void IThreadPoolWorkItem.Execute()
    {
        var served = Volatile.Read(ref _requestCount);
        var watcherCount = 0;
        foreach (var cursor in cursors())
        {
            if (cursor.DeliverIfDue()) watcherCount++;
        }

        _ = FinishAsync(served, PauseAfter(watcherCount));
    }

    // Completes at once if there is no pause, and never throws.
    private async Task FinishAsync(int served, TimeSpan pause)
    {
        await Task.Delay(pause, TimeProvider.System);
        if (Interlocked.Add(ref _requestCount, -served) > 0) Enqueue();
    }

    // The global queue, so that requests and the connections' writers run between two passes.
    private void Enqueue() => ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
}
