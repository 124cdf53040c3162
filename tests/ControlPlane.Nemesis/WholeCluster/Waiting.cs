using System.Diagnostics;

namespace ControlPlane.Nemesis.WholeCluster;

internal static class Waiting
{
    // Covers a Job's backoff after several lost pods.
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(3);

    /// <summary>Waits until a server or agent has completed its startup.</summary>
    public static Task UntilReadyAsync(Members hosts, int host) => UntilAsync(() =>
    {
        var name = ClusterTarget.NameOf(hosts.Layout, host);
        return hosts.ExitOf(host) is { } exit ? throw new GuaranteeViolationException($"{name} stopped with {exit}")
            : Task.FromResult(hosts.OutputOf(host).Contains("Ready: ") ? null : $"{name} is not ready");
    });

    /// <summary>Polls until there is no problem.</summary>
    /// <returns>The time that it took.</returns>
    /// <exception cref="GuaranteeViolationException">The problem outlasted the timeout.</exception>
    public static async Task<TimeSpan> UntilAsync(Func<Task<string?>> findProblem, TimeSpan? timeout = null)
    {
        string? problem = null;
        var limit = timeout ?? DefaultTimeout;
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < limit; await Task.Delay(250))
        {
            try
            {
                if ((problem = await findProblem()) is null) return clock.Elapsed;
            }
            catch (TimeoutException unavailable)
            {
                problem = unavailable.Message;
            }
        }

        throw new GuaranteeViolationException($"after {limit.TotalSeconds} s: {problem}");
    }
}
