namespace ControlPlane.Platform;

/// <summary>Waits for a state that cannot be watched. The first check is immediate, and exceptions propagate.</summary>
internal static class Poll
{
    /// <summary>Reads a value until it is accepted or the timeout expires, and returns the last one read.</summary>
    /// <param name="timeout">May be <see cref="Timeout.InfiniteTimeSpan"/>. It does not interrupt a read.</param>
    public static async Task<T> UntilAsync<T>(
        Func<Task<T>> read, Func<T, bool> isDone, TimeSpan interval, TimeSpan timeout, TimeProvider time,
        CancellationToken cancellationToken)
    {
        for (var started = time.GetTimestamp(); ;)
        {
            var value = await read();
            var left = timeout == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : timeout - time.GetElapsedTime(started);
            if (isDone(value) || left <= TimeSpan.Zero) return value;
            await Task.Delay(interval, time, cancellationToken);
        }
    }

    /// <summary>Returns true once the condition holds, or false if it still does not after the timeout.</summary>
    public static Task<bool> UntilAsync(
        Func<Task<bool>> condition, TimeSpan interval, TimeSpan timeout, TimeProvider time,
        CancellationToken cancellationToken) =>
        UntilAsync(condition, holds => holds, interval, timeout, time, cancellationToken);

    /// <summary>Waits until the condition holds, without a timeout.</summary>
    public static Task UntilAsync(
        Func<bool> condition, TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        UntilAsync(() => Task.FromResult(condition()), interval, Timeout.InfiniteTimeSpan, time, cancellationToken);
}
