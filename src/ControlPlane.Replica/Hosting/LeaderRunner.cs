using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Runs the leader-only components (controllers and scheduler) while this server is the leader. Terms never overlap.
/// </summary>
public sealed class LeaderRunner(IReplicatedStore store, Func<CancellationToken, Task> work, ILogger logger)
{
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
        var tasks = work(term.Token);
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
