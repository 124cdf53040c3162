using ControlPlane.Conformance.Monitoring;
using ControlPlane.Conformance.Soak;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Visitors;

/// <summary>
/// Judges a cluster by the visitors of an app that writes to its database. They use only the floating address, and
/// every request counts, from the fault until the cluster is healthy again.
/// </summary>
[Trait("Runs", "Alone")]
public sealed class WritingDrillTests(WritingApp app, ITestOutputHelper output)
    : IClassFixture<WritingApp>, IAsyncDisposable
{
    private const double PageSecondsMax = 5, WriteSecondsMax = 35, DrainSecondsMax = 10, ResignSecondsMax = 60;
    private const string CurrentSegment = "pg_walfile_name(pg_current_wal_lsn())";

    private static readonly TimeSpan MaintenanceDuration = TimeSpan.FromSeconds(20);

    // After an outage of the API, Patroni's standbys take no role for this long, which would delay the next drill's.
    private static readonly TimeSpan FailsafeDuration = TimeSpan.FromSeconds(20);

    private readonly VisitedCluster _cluster = app.Cluster;

    [SlowFact]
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

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task Each_host_loses_power() =>
        OnEachHostAsync(_cluster.SetOffAsync, VisitorDrill.FaultDuration, WriteSecondsMax);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task Each_host_is_partitioned() => OnEachHostAsync(CutAsync, VisitorDrill.FaultDuration, WriteSecondsMax);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-planned")]
    public Task Each_host_is_drained() => OnEachHostAsync(DrainAsync, MaintenanceDuration, DrainSecondsMax);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-planned")]
    public Task Each_host_is_rebooted() => OnEachHostAsync(ShutDownAsync, MaintenanceDuration, WriteSecondsMax);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-planned")]
    public async Task The_servers_lose_their_quorum()
    {
        await app.EnsureStartedAsync();
        var victim = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(victim);
        await JudgeAsync(victim, WriteSecondsMax, async visits =>
        {
            await HoldAsync(visits, StopQuorumAsync, victim, VisitorDrill.FaultDuration);
            await _cluster.UntilHealthyAsync();
            await visits.BetweenAsync(visits.Now, visits.Now + FailsafeDuration);
        });
        Assert.Equal([victim], app.Holders);
    }

    [SlowFact]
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

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task The_primary_resigns_when_its_disk_is_full() =>
        DisablePrimaryAsync((host, isOn) => host.SetDiskFullAsync(isOn));

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task The_primary_resigns_when_its_disk_hangs() =>
        DisablePrimaryAsync((host, isOn) => host.SetDiskHungAsync(isOn));

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task The_primary_resigns_when_its_tunnel_is_blocked() =>
        DisablePrimaryAsync((host, isOn) => host.SetTunnelBlockedAsync(isOn));

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public Task The_primary_resigns_when_its_postmaster_is_stopped() =>
        DisablePrimaryAsync((host, isOn) => isOn ? StopPostmasterAsync(host, isStopped: true) : Task.CompletedTask);

    // The former primary responds again just after the promotion, while clients still have connections to it.
    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public async Task Clients_leave_a_primary_that_returns_from_a_partition_of_26_seconds()
    {
        await app.EnsureStartedAsync();
        var victim = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(_cluster.Hosts.First(host => host != victim));
        await JudgeAsync(
            victim, WriteSecondsMax, visits => HoldAsync(visits, CutAsync, victim, TimeSpan.FromSeconds(26)));
        Assert.NotEqual(victim, await app.UntilHealthyAsync());
    }

    // The primary stops its server, and restarts it once the partition has ended. Its pod stays ready.
    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public async Task Status_reports_the_outage_of_a_primary_that_returns_from_a_short_partition()
    {
        await app.EnsureStartedAsync();
        var victim = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(victim);
        var witness = _cluster.Hosts.First(host => host != victim);
        using var outlets = new Outlets(_cluster.Scratch.DirectoryPath, _cluster.KubeConfigOf(witness));
        var status = new StatusMonitor(outlets, Assert.Fail) { Subject = "statefulset/orders-postgres" };
        await JudgeAsync(victim, WriteSecondsMax, async visits =>
        {
            await CutAsync(victim, isCut: true);
            await visits.BetweenAsync(visits.Now, visits.Now + TimeSpan.FromSeconds(7));
            var isReported = await status.ReportsOutageAsync();
            await CutAsync(victim, isCut: false);
            await status.CompareAsync(visits, until: VisitorDrill.UntilAllPathsWorkAsync(visits));
            Assert.True(isReported, "status did not name the database during the partition");
        });
        await status.UntilNoOutageAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-crashes")]
    public async Task A_former_primary_rejoins_after_2_GB_of_WAL()
    {
        await app.EnsureStartedAsync();
        var victim = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(_cluster.Hosts.First(host => host != victim));
        await VisitAsync(async visits =>
        {
            await _cluster.SetOffAsync(victim, isOff: true);
            var successor = await app.UntilReplacedAsync(victim);
            await VisitorDrill.UntilAllPathsWorkAsync(visits);
            await RecycleWalAsync(successor, segmentCount: 128);
            output.WriteLine($"  {victim.Name} boots after {visits.Now.TotalSeconds:0} s");
            await _cluster.SetOffAsync(victim, isOff: false);
        });
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-needless")]
    public Task No_failover_follows_when_all_postmasters_are_stopped() => DisableAllAsync(StopPostmasterAsync);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-needless")]
    public Task No_failover_follows_when_all_tunnels_are_blocked() =>
        DisableAllAsync((host, isOn) => host.SetTunnelBlockedAsync(isOn));

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-needless")]
    public async Task No_row_is_lost_when_all_disks_are_full()
    {
        // PostgreSQL exits once it cannot write WAL, so Patroni holds an election afterward.
        await app.EnsureStartedAsync();
        await app.UntilHealthyAsync();
        await VisitAsync(visits => HoldOnAllAsync(visits, (host, isOn) => host.SetDiskFullAsync(isOn)));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "failover-needless")]
    public Task No_failover_follows_ten_minutes_of_overload_with_all_connections_in_use() =>
        RequireSamePrimaryAsync(async _ =>
        {
            TestTimeout.RaiseTo(TimeSpan.FromMinutes(15));
            var summary = await _cluster.RunAsync("app", "run", "-a", "orders", "python3 /orders.py overload 10");
            output.WriteLine($"  {summary.Trim()}");
            Assert.Contains("commits in 10 minutes, no free connection in 10", summary);
        });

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

    private async Task StopPostmasterAsync(VisitedHost host, bool isStopped) =>
        await app.InMemberAsync(host, $"kill -{(isStopped ? "STOP" : "CONT")} $(head -1 /data/pgdata/postmaster.pid)");

    // A segment has 16 MiB. Each commit waits for the remaining standby, which therefore keeps up.
    private async Task RecycleWalAsync(VisitedHost primary, int segmentCount)
    {
        const int BatchSize = 8;
        const string Switch = "select pg_switch_wal(), pg_logical_emit_message(true, $$drill$$, $$$$)";
        var first = await app.SqlAsync(primary, $"select {CurrentSegment}");
        for (var count = 0; count < segmentCount; count += BatchSize)
        {
            await app.SqlAsync(primary, [.. Enumerable.Repeat(Switch, BatchSize), "checkpoint"]);
        }

        Assert.DoesNotContain(first, await app.SqlAsync(primary, "select name from pg_ls_waldir()"));
    }

    private Task DisableAllAsync(FaultSwitch fault) => RequireSamePrimaryAsync(visits => HoldOnAllAsync(visits, fault));

    private async Task HoldOnAllAsync(Visits visits, FaultSwitch fault)
    {
        await Task.WhenAll(_cluster.Hosts.Select(host => fault(host, true)));
        await visits.BetweenAsync(visits.Now, visits.Now + TimeSpan.FromSeconds(ResignSecondsMax));
        await Task.WhenAll(_cluster.Hosts.Select(host => fault(host, false)));
    }

    // Each promotion starts a timeline, so this also finds a role that has moved and returned.
    private async Task RequireSamePrimaryAsync(Func<Visits, Task> inject)
    {
        const string Timeline = $"select left({CurrentSegment}, 8)";
        await app.EnsureStartedAsync();
        var primary = await app.UntilHealthyAsync();
        await PermitResignationAsync(primary);
        var timeline = await app.SqlAsync(primary, Timeline);
        await VisitAsync(inject);
        Assert.Equal(primary.Name, (await app.UntilHealthyAsync()).Name);
        Assert.Equal(timeline, await app.SqlAsync(primary, Timeline));
    }

    // A member resigns at most once in ten minutes, and may have done so in an earlier test.
    private async Task PermitResignationAsync(VisitedHost host) =>
        await app.InMemberAsync(host, "rm -f /dev/shm/last-resignation");

    private static async Task HoldAsync(Visits visits, FaultSwitch fault, VisitedHost host, TimeSpan duration)
    {
        await fault(host, true);
        await visits.BetweenAsync(visits.Now, visits.Now + duration);
        await fault(host, false);
    }

    // The fault outlasts the limit, so writes must resume while it lasts.
    private async Task DisablePrimaryAsync(FaultSwitch fault)
    {
        await app.EnsureStartedAsync();
        var victim = await app.UntilHealthyAsync();
        await app.ConcentrateOnAsync(_cluster.Hosts.First(host => host != victim));
        await PermitResignationAsync(victim);
        var duration = TimeSpan.FromSeconds(ResignSecondsMax * 1.5);
        var (_, writeSeconds) = await VisitAsync(visits => HoldAsync(visits, fault, victim, duration));
        Assert.NotEqual(victim, await app.UntilHealthyAsync());
        Assert.InRange(writeSeconds, 0, ResignSecondsMax);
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
        var outage = Visits.SumOutages(failed);
        output.WriteLine($"  {subject}: {failed.Count} of {seen.Count} bad, for {outage.TotalSeconds:0.0} s");
        foreach (var group in failed.GroupBy(visit => visit.Failure, visit => (int)(visit.At - start).TotalSeconds))
        {
            output.WriteLine($"    {group.Key}: {group.Count()} in the seconds {string.Join(' ', group.Distinct())}");
        }

        return outage.TotalSeconds;
    }
}
