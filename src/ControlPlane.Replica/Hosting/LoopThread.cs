using System.Runtime.CompilerServices;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Decides where the replica loop runs. The loop awaits this object before each iteration, and continues on a thread
/// that calls <see cref="RunIfIdle"/>, or else on its own thread.
/// </summary>
/// <remarks>A channel's awaiter would use the thread pool if an input arrived while the loop was suspending.</remarks>
/// <param name="hasInputs">Called on any thread.</param>
internal sealed class LoopThread(Func<bool> hasInputs) : INotifyCompletion
{
    // Not disposed, because any thread may set it after the loop has ended. It has no kernel handle.
    private readonly ManualResetEventSlim _woken = new(false, spinCount: 0);
    private Action? _continuation;
    private volatile bool _isStopping;

    public bool IsCompleted => false;

    /// <summary>Starts the thread, and completes after <see cref="Stop"/> when the loop has ended.</summary>
    public Task RunAsync(Func<Task> loop) => DedicatedThread.RunAsync("raft-loop", () =>
    {
        var running = loop();
        running.ContinueWith(_ => _woken.Set(), TaskScheduler.Default);
        while (!running.IsCompleted)
        {
            _woken.Wait();
            _woken.Reset();
            RunIfIdle();
        }

        running.GetAwaiter().GetResult();
    });

    /// <summary>Runs one iteration on this thread, unless one is running. Call it after adding an input.</summary>
    public void RunIfIdle() => Interlocked.Exchange(ref _continuation, null)?.Invoke();

    /// <summary>Ends the loop once no input is left. Call it after closing the queue.</summary>
    public void Stop()
    {
        _isStopping = true;
        _woken.Set();
    }

    public LoopThread GetAwaiter() => this;

    /// <returns>False if the loop must end. True does not imply that there is an input.</returns>
    public bool GetResult() => !_isStopping || hasInputs();

    public void OnCompleted(Action continuation)
    {
        // A full fence: either a poster finds the continuation, or its input is seen here.
        Interlocked.Exchange(ref _continuation, continuation);
        if (_isStopping || hasInputs()) _woken.Set();
    }
}
