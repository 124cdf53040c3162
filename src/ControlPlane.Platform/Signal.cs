using System.Threading.Tasks.Sources;

namespace ControlPlane.Platform;

/// <summary>
/// An allocation-free, asynchronous auto-reset event. Several sets before a wait count as one. Any thread may set it,
/// but only one task may wait.
/// </summary>
internal sealed class Signal : IValueTaskSource
{
    private const int Idle = 0;
    private const int IsSet = 1;
    private const int Waiting = 2;

    // A mutable struct, so it must not be readonly. Continuations run on the thread pool, so that the setter, such
    // as the store's single reader, never runs the waiter's code.
    private ManualResetValueTaskSourceCore<bool> _core = new() { RunContinuationsAsynchronously = true };
    private int _state;

    public void Set()
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (state == IsSet) return;
            var next = state == Waiting ? Idle : IsSet;
            if (Interlocked.CompareExchange(ref _state, next, state) != state) continue;
            if (state == Waiting) _core.SetResult(true);
            return;
        }
    }

    /// <summary>Completes when the signal is set, immediately if it was set since the last wait.</summary>
    public ValueTask WaitAsync()
    {
        _core.Reset();
        if (Interlocked.CompareExchange(ref _state, Waiting, Idle) == Idle) return new ValueTask(this, _core.Version);
        Volatile.Write(ref _state, Idle);
        return ValueTask.CompletedTask;
    }

    /// <summary>Completes when the signal is set, or throws when canceled. A canceled wait consumes no set.</summary>
    public async ValueTask WaitAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var waiting = WaitAsync();
        using var registration = cancellationToken.UnsafeRegister(
            static (signal, canceled) => ((Signal)signal!).Cancel(canceled), this);
        await waiting;
    }

    /// <summary>Resets the signal without waiting, and returns whether it was set. Only for the waiter.</summary>
    public bool TryReset() => Interlocked.CompareExchange(ref _state, Idle, IsSet) == IsSet;

    private void Cancel(CancellationToken canceled)
    {
        if (Interlocked.CompareExchange(ref _state, Idle, Waiting) != Waiting) return;
        _core.SetException(new OperationCanceledException(canceled));
    }

    void IValueTaskSource.GetResult(short token) => _core.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _core.GetStatus(token);

    void IValueTaskSource.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);
}
