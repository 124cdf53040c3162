namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Runs asynchronous code deterministically on one thread. Limits the thread pool to one thread, and advances time only
/// when that thread is idle.
/// </summary>
/// <remarks>
/// Tasks need no synchronization context, and code that calls <c>Task.Run</c> works unchanged. This takes over the
/// process, so concurrent runs need separate processes.
/// </remarks>
internal sealed class SingleThread : IThreadPoolWorkItem
{
    private readonly TaskCompletionSource _ended = new();
    private readonly Func<bool> _advance;

    private SingleThread(Func<bool> advance) => _advance = advance;

    /// <summary>Limits the thread pool to one thread for the rest of the process.</summary>
    public static void Claim()
    {
        if (!ThreadPool.SetMinThreads(1, 1) || !ThreadPool.SetMaxThreads(1, 1))
        {
            throw new InvalidOperationException("the thread pool cannot be limited to one thread");
        }
    }

    /// <summary>Runs until <paramref name="advance"/> returns false. Must not be called on a pool thread.</summary>
    /// <param name="advance">Called on the pool thread whenever it is otherwise idle.</param>
    public static void Run(Func<bool> advance)
    {
        var run = new SingleThread(advance);
        run.Queue();
        run._ended.Task.GetAwaiter().GetResult();
    }

    public void Execute()
    {
        try
        {
            if (ThreadPool.PendingWorkItemCount == 0 && !_advance())
            {
                _ended.SetResult();
                return;
            }
        }
        catch (Exception failure)
        {
            _ended.SetException(failure);
            return;
        }

        Queue();
    }

    // Queue behind all pending work items.
    private void Queue() => ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
}
