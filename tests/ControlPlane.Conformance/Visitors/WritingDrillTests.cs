namespace ControlPlane.Conformance.Visitors;

/// <summary>
/// Judges a cluster by the visitors of an app that writes to its database. They use only the floating address, and
/// every request counts, from the fault until the cluster is healthy again.
/// </summary>
[Trait("Runs", "Alone")]
public sealed class WritingDrillTests(WritingApp app, ITestOutputHelper output)
    : IClassFixture<WritingApp>, IAsyncDisposable
{
    private const int Budget = 1500;
    private const double PageSecondsMax = 5, WriteSecondsMax = 35, DrainSecondsMax = 10;

    // Successes between two failures that are this close do not end an outage.
    private static readonly TimeSpan OutageGapMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaintenanceDuration = TimeSpan.FromSeconds(20);

    private readonly VisitedCluster _cluster = app.Cluster;

    [SlowFact(Budget)]
    public async Task The_host_of_the_leader_the_primary_and_the_address_loses_power()
    {
        await app.EnsureStartedAsync();
        var stateless = new VisitorDrill(_cluster, output);
        await stateless.PrepareAsync();
        var victim = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(victim);
        await _cluster.RunAsync("notify", "set", _cluster.Inbox.Url);
        var fault = new Fault(_cluster.SetOffAsync) { IsOnLeader = true, StopsNode = true };
        await JudgeAsync(victim, WriteSecondsMax, _ => stateless.RunAsync(fault));

        // The next leader has told the administrator.
        Assert.Contains($"Down: server/{victim.Name} is unreachable", _cluster.Inbox.Text);
    }

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task Each_host_loses_power() =>
        OnEachHostAsync(_cluster.SetOffAsync, VisitorDrill.FaultDuration, WriteSecondsMax);

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task Each_host_is_partitioned() => OnEachHostAsync(CutAsync, VisitorDrill.FaultDuration, WriteSecondsMax);

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-planned")]
    public Task Each_host_is_drained() => OnEachHostAsync(DrainAsync, MaintenanceDuration, DrainSecondsMax);

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-planned")]
    public Task Each_host_is_rebooted() => OnEachHostAsync(ShutDownAsync, MaintenanceDuration, WriteSecondsMax);

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-planned")]
    public async Task The_servers_lose_their_quorum()
    {
        await app.EnsureStartedAsync();
        var victim = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(victim);
        await JudgeAsync(
            victim, WriteSecondsMax, visits => HoldAsync(visits, StopQuorumAsync, victim, VisitorDrill.FaultDuration));
        Assert.Equal([victim], app.Holders);
    }

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-seeded")]
    public async Task After_ten_minutes_of_seeded_faults_all_members_have_the_same_rows_and_every_acknowledged_one()
    {
        var random = new Random(int.Parse(Environment.GetEnvironmentVariable("PROPERTY_SEED") ?? "1"));
        FaultSwitch[] faults = [_cluster.SetOffAsync, CutAsync, ShutDownAsync, StopQuorumAsync, DrainAsync];
        await app.EnsureStartedAsync();
        await VisitAsync(async visits =>
        {
            while (visits.Now < TimeSpan.FromMinutes(10))
            {
                var fault = faults[random.Next(faults.Length)];
                var host = _cluster.Hosts[random.Next(_cluster.Hosts.Count)];
                var duration = TimeSpan.FromSeconds(random.Next(1, 45));

                // The other faults can strike during the recovery from the last.
                if (fault == DrainAsync) await app.UntilHealthyAsync();
                output.WriteLine($"at {visits.Now.TotalSeconds:0} s: {fault.Method.Name}, {host.Name}, for {duration}");
                await HoldAsync(visits, fault, host, duration);
                await visits.BetweenAsync(visits.Now, visits.Now + TimeSpan.FromSeconds(random.Next(3, 30)));
            }
        });
    }

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed) output.WriteLine(await app.DescribeAsync());
    }

    private static Task CutAsync(VisitedHost host, bool isCut) => host.SetLinkAsync(!isCut);

    private Task ShutDownAsync(VisitedHost host, bool isOff) =>
        isOff ? host.ShutDownAsync() : _cluster.SetOffAsync(host, isOff: false);

    private async Task DrainAsync(VisitedHost host, bool isDrained) => await _cluster.Kubectl.OkAsync(
        isDrained ? ["drain", host.Name, "--ignore-daemonsets", "--delete-emptydir-data"] : ["uncordon", host.Name]);

    private async Task StopQuorumAsync(VisitedHost host, bool isStopped)
    {
        await host.SetServerStoppedAsync(isStopped);
        await _cluster.Hosts.First(other => other != host).SetServerStoppedAsync(isStopped);
    }

    private static async Task HoldAsync(Visits visits, FaultSwitch fault, VisitedHost host, TimeSpan duration)
    {
        await fault(host, true);
        await visits.BetweenAsync(visits.Now, visits.Now + duration);
        await fault(host, false);
    }

    // The first host holds everything, the second is a standby's, and the third holds whatever has moved there.
    private async Task OnEachHostAsync(FaultSwitch fault, TimeSpan duration, double writeSecondsMax)
    {
        await app.EnsureStartedAsync();
        var first = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(first);
        await OnAsync(first);
        var primary = await app.UntilHealthyAsync();
        foreach (var host in _cluster.Hosts.Except([first]).OrderBy(host => host == primary)) await OnAsync(host);

        Task OnAsync(VisitedHost host) =>
            JudgeAsync(host, writeSecondsMax, visits => HoldAsync(visits, fault, host, duration));
    }

    private async Task JudgeAsync(VisitedHost victim, double writeSecondsMax, Func<Visits, Task> inject)
    {
        var primary = await app.UntilHealthyAsync();
        var leader = await _cluster.LeaderAsync();
        output.WriteLine($"{DateTime.UtcNow:HH:mm:ss} fault on {victim.Name}; primary on {primary.Name}, leader on "
            + $"{leader.Name}, address on {string.Join(", ", app.Holders.Select(host => host.Name))}");
        var (pageSeconds, writeSeconds) = await VisitAsync(inject);
        Assert.Multiple(
            () => Assert.InRange(pageSeconds, 0, PageSecondsMax),
            () => Assert.InRange(writeSeconds, 0, writeSecondsMax));
    }

    /// <summary>Requires that the cluster recovers with every acknowledged row, and returns the outages.</summary>
    private async Task<(double PageSeconds, double WriteSeconds)> VisitAsync(Func<Visits, Task> inject)
    {
        List<Visit> seen;
        TimeSpan start;
        await using (var visits = new Visits(app.Address))
        {
            await VisitorDrill.UntilAllPathsWorkAsync(visits);
            start = visits.Now;
            await inject(visits);
            await app.UntilHealthyAsync();
            output.WriteLine($"  three healthy members after {(visits.Now - start).TotalSeconds:0} s");
            await VisitorDrill.UntilAllPathsWorkAsync(visits);
            seen = await visits.BetweenAsync(TimeSpan.Zero, visits.Now);
        }

        var pageSeconds = Report("pages", seen.FindAll(visit => visit.At >= start && visit.Row is null), start);
        var writeSeconds = Report("writes", seen.FindAll(visit => visit.At >= start && visit.Row is not null), start);
        var acknowledged = seen.Where(visit => visit.Failure is null).Select(visit => visit.Row).OfType<long>();
        Assert.Empty(acknowledged.Except(await app.ReadRowsAsync()));
        return (pageSeconds, writeSeconds);
    }

    /// <summary>Prints the failures, and returns the sum of all outages in seconds.</summary>
    private double Report(string subject, List<Visit> seen, TimeSpan start)
    {
        var failed = seen.FindAll(visit => visit.Failure is not null);
        var outage = failed.Count == 0 ? TimeSpan.Zero : Visits.Interval;
        foreach (var gap in failed.Zip(failed.Skip(1), (earlier, later) => later.At - earlier.At))
        {
            outage += gap <= OutageGapMax ? gap : Visits.Interval;
        }

        output.WriteLine($"  {subject}: {failed.Count} of {seen.Count} bad, for {outage.TotalSeconds:0.0} s");
        foreach (var group in failed.GroupBy(visit => visit.Failure, visit => (int)(visit.At - start).TotalSeconds))
        {
            output.WriteLine($"    {group.Key}: {group.Count()} in the seconds {string.Join(' ', group.Distinct())}");
        }

        return outage.TotalSeconds;
    }
}
