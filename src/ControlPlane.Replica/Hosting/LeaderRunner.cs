using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Runs the leader-only components (controllers and scheduler) while this server is the leader. Terms never overlap.
/// </summary>
/// <param name="work">Gets the term, once this server has applied all writes of earlier terms.</param>
public sealed class LeaderRunner(IReplicatedStore store, Func<long, CancellationToken, Task> work, ILogger logger)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>Runs until canceled, and completes after the leader's tasks have stopped.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var leadership = store.Leadership;
                if (!leadership.IsLeader || !leadership.IsReady)
                {
                    await store.WaitForLeadershipChangeAsync(leadership, cancellationToken);
                    continue;
                }

                await LeadAsync(leadership, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            logger.LogInformation("controllers stopped");
        }
    }

    private async Task LeadAsync(Leadership leadership, CancellationToken cancellationToken)
    {
        using var term = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        logger.LogInformation("leading in term {Term}", leadership.Term);
        var tasks = WorkAsync(leadership.Term, term.Token);
        try
        {
            for (var seen = leadership; seen.IsLeader && seen.Term == leadership.Term;)
            {
                var changed = store.WaitForLeadershipChangeAsync(seen, cancellationToken).AsTask();
                // The tasks only exit on their own if they fail. Stop the process rather than lead without controllers.
                if (await Task.WhenAny(changed, tasks) == tasks) await tasks;
                seen = await changed;
            }
        }
        finally
        {
            await term.CancelAsync();
            await WaitForStopAsync(tasks);
        }

        logger.LogInformation("no longer leading in term {Term}", leadership.Term);
    }

    private async Task WorkAsync(long term, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await store.ReadAsync(cancellationToken);
                break;
            }
            catch (StoreUnavailableException)
            {
                // Unless the quorum returns, the term ends.
                await Task.Delay(RetryDelay, cancellationToken);
            }
        }

        await work(term, cancellationToken);
    }

    private static async Task WaitForStopAsync(Task tasks)
    {
        try
        {
            await tasks;
        }
        catch (OperationCanceledException)
        {
            // Expected: the caller has just canceled the tasks.
        }
    }
}
