namespace ControlPlane.Agent.Images.Registries;

/// <summary>
/// Coalesces concurrent calls with the same key into one execution, like Go's singleflight. The work is canceled when
/// its last caller cancels, and that caller waits for it to finish.
/// </summary>
internal sealed class SingleFlight<TKey, TResult> where TKey : notnull
{
    private readonly Dictionary<TKey, Run> _runs = [];

    public async Task<TResult> RunAsync(
        TKey key, Func<CancellationToken, Task<TResult>> work, CancellationToken cancellationToken)
    {
        Run? run;
        lock (_runs)
        {
            if (!_runs.TryGetValue(key, out run) || run.Result.IsCompleted)
            {
                var cancellation = new CancellationTokenSource();
                run = _runs[key] = new(Task.Run(() => work(cancellation.Token), CancellationToken.None), cancellation);
            }

            run.CallerCount++;
        }

        try
        {
            return await run.Result.WaitAsync(cancellationToken);
        }
        finally
        {
            if (Leave(key, run))
            {
                await run.Cancellation.CancelAsync();
                await ((Task)run.Result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                run.Cancellation.Dispose();
            }
        }
    }

    /// <returns>Whether this was the last caller.</returns>
    private bool Leave(TKey key, Run run)
    {
        lock (_runs)
        {
            if (--run.CallerCount > 0) return false;
            if (_runs.GetValueOrDefault(key) == run) _runs.Remove(key);
            return true;
        }
    }

    private sealed class Run(Task<TResult> result, CancellationTokenSource cancellation)
    {
        public Task<TResult> Result => result;

        public CancellationTokenSource Cancellation => cancellation;

        public int CallerCount { get; set; }
    }
}
