namespace ControlPlane.Replica;

/// <summary>A value that one writer publishes and any number of threads can read or await.</summary>
/// <remarks>
/// A read is one volatile read. A slow waiter sees only the latest value, so use it for state, not for events.
/// </remarks>
public sealed class Published<T>(T initial)
    where T : class
{
    private volatile Edition _edition = new(initial);

    public T Value => _edition.Value;

    /// <summary>Publishes a new value. Only the single writer may call this.</summary>
    public void Publish(T value)
    {
        var replaced = _edition;
        _edition = new Edition(value);
        replaced.Replaced.TrySetResult();
    }

    /// <summary>
    /// Completes with the first observed value that satisfies <paramref name="isWanted"/>, immediately if the current
    /// one does.
    /// </summary>
    public async ValueTask<T> WaitAsync(Func<T, bool> isWanted, CancellationToken cancellationToken)
    {
        while (true)
        {
            var edition = _edition;
            if (isWanted(edition.Value)) return edition.Value;
            await edition.Replaced.Task.WaitAsync(cancellationToken);
        }
    }

    private sealed class Edition(T value)
    {
        public T Value { get; } = value;

        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
