namespace ControlPlane.Replica;

/// <summary>A value that one writer publishes and any number of threads can read or await.</summary>
/// <remarks>
/// A read is one volatile read. A slow waiter sees only the latest value, so use it for state, not for events.
/// </remarks>
public sealed class Published<T>(T initial)
    where T : class
{
    private volatile Publication _current = new(initial);

    public T Value => _current.Value;

    /// <summary>Publishes a new value. Only the single writer may call this.</summary>
    public void Publish(T value)
    {
        var replaced = _current;
        _current = new Publication(value);
        replaced.Replaced.TrySetResult();
    }

    /// <summary>
    /// Completes with the first observed value that satisfies <paramref name="predicate"/>, immediately if the current
    /// one does.
    /// </summary>
    public async ValueTask<T> WaitAsync(Func<T, bool> predicate, CancellationToken cancellationToken)
    {
        while (true)
        {
            var current = _current;
            if (predicate(current.Value)) return current.Value;
            await current.Replaced.Task.WaitAsync(cancellationToken);
        }
    }

    private sealed class Publication(T value)
    {
        public T Value { get; } = value;

        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
