namespace ControlPlane.Cli;

/// <summary>Repeats a request that fails until the cluster reaches some state.</summary>
internal static class Retries
{
    /// <summary>Returns the first result. Any other error, and any error after the timeout, propagates.</summary>
    /// <param name="timeout">May be <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    public static async Task<T> WhileAsync<T>(Func<Task<T>> request, Func<Exception, bool> isTemporary,
        TimeSpan interval, TimeSpan timeout, CancellationToken cancellationToken) =>
        await await Poll.UntilAsync(
            () => Task.WhenAny(request()),
            attempt => attempt.Exception?.InnerException is not { } error || !isTemporary(error),
            interval, timeout, TimeProvider.System, cancellationToken);
}
