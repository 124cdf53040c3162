using System.Runtime.CompilerServices;

namespace ControlPlane.Replica.Hosting;

/// <summary>The replica loop's own thread. The loop awaits this object to continue on it.</summary>
internal sealed class LoopThread : INotifyCompletion, IAsyncDisposable
{
    private readonly AutoResetEvent _woken = new(false);
    private readonly Task _running;
    private Action? _continuation;

    public LoopThread() => _running = DedicatedThread.RunAsync("raft-loop", Run);

    public bool IsCompleted => _running.IsCompleted;

    public LoopThread GetAwaiter() => this;

    public void GetResult() => ObjectDisposedException.ThrowIf(IsCompleted, this);

    public void OnCompleted(Action continuation)
    {
        Volatile.Write(ref _continuation, continuation);
        _woken.Set();
    }

    /// <summary>Call this after the loop has ended.</summary>
    public async ValueTask DisposeAsync()
    {
        _woken.Set();
        await _running;
        _woken.Dispose();
    }

    private void Run()
    {
        while (_woken.WaitOne() && Interlocked.Exchange(ref _continuation, null) is { } continuation) continuation();
    }
}
