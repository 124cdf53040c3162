namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>Measures what run times gain. <c>BATCH_DAYS</c> sets the simulated time.</summary>
public sealed class RunTimeBenchmarkTests(ITestOutputHelper output)
{
    private static readonly int[] Weights = [1, 1, 2];

    private static TimeSpan Duration =>
        TimeSpan.FromDays(int.TryParse(Environment.GetEnvironmentVariable("BATCH_DAYS"), out var days) ? days : 5);

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task With_backlogs_run_times_keep_the_gpus_on_work_that_finishes()
    {
        await MeasureAsync(RunTimes.None, load: null);
        var (shares, _) = await MeasureAsync(RunTimes.Estimated, load: null);

        Assert.InRange(shares.Sum(), 0.93, 1);
        Assert.All(shares, (share, team) => Assert.InRange(share, 2.0 / 3 * Weights[team] / Weights.Sum(), 1));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task At_80_percent_load_run_times_halve_the_wait_of_gangs()
    {
        var without = await MeasureAsync(RunTimes.None, load: 0.8);
        var limited = await MeasureAsync(RunTimes.Estimated, load: 0.8);
        await MeasureAsync(RunTimes.Maximum, load: 0.8);

        Assert.InRange(limited.GangWaitHours, 0, without.GangWaitHours / 2);
    }

    // A job that is still pending counts with its wait so far.
    private static double WaitOf(IEnumerable<BatchJob> jobs, double quantile)
    {
        var hours = jobs.Select(job => job.WaitHours).Order().ToList();
        return hours[(int)(quantile * hours.Count)];
    }

    private async Task<(List<double> Shares, double GangWaitHours)> MeasureAsync(RunTimes runTimes, double? load)
    {
        using var workload = new BatchWorkload((int)PropertyTest.Seed, runTimes, Weights) { Load = load };
        await workload.RunAsync(Duration);
        var shares = workload.Jobs.GroupBy(job => job.Team).OrderBy(team => team.Key)
            .Select(team => team.Sum(job => job.PoolFraction)).ToList();
        var gangWait = WaitOf(workload.Jobs.Where(job => job.IsGang), 0.5);
        var shortJobs = workload.Jobs.FindAll(job => job is { Seconds: <= 1800, Gpus: <= 2 });
        output.WriteLine($"{runTimes}, {(load is null ? "backlogs" : $"load {load:P0}")}: useful {shares.Sum():P1} "
            + $"({string.Join(", ", shares.Select(share => $"{share:P0}"))}), lost {workload.Lost:P1}; gangs wait "
            + $"{gangWait:F1} h; short jobs {WaitOf(shortJobs, 0.5):F1} h, p95 {WaitOf(shortJobs, 0.95):F1} h");
        return (shares, gangWait);
    }
}
