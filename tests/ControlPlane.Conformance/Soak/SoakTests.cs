using System.Collections.Concurrent;
using System.Diagnostics;
using ControlPlane.Conformance.Monitoring;
using ControlPlane.Conformance.Visitors;

namespace ControlPlane.Conformance.Soak;

/// <summary>
/// In each cycle, a <see cref="Team"/> comes and leaves, a host has a fault, and visitors write. The first host never
/// has a fault and leads between faults, because a restart would hide a leak.
/// </summary>
[Trait("Runs", "Alone")]
public sealed class SoakTests(WritingApp app, ITestOutputHelper output) : IClassFixture<WritingApp>
{
    private readonly VisitedCluster _cluster = app.Cluster;
    private readonly SoakSettings _settings = SoakSettings.FromEnvironment();
    private readonly Stopwatch _clock = new();
    private readonly CensusHistory _history = new();

    // A finding does not end the run, so that hours are not lost to the first one.
    private readonly ConcurrentQueue<string> _findings = [];

    private VisitedHost Steady => _cluster.Hosts[0];

    // Not a SlowFact, whose timeout would limit the duration. Each wait has its own.
    [Fact(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "soak")]
    public async Task Nothing_is_lost_nothing_leaks_and_status_agrees_with_the_visitors()
    {
        _clock.Start();
        await app.EnsureStartedAsync();
        try
        {
            await SoakAsync();
        }
        catch
        {
            output.WriteLine(await app.DescribeAsync());
            throw;
        }
        finally
        {
            foreach (var line in _history.Format()) output.WriteLine(line);
        }

        foreach (var leak in _history.FindLeaks()) Fail(leak);
        Assert.True(_findings.IsEmpty, string.Join('\n', _findings));
    }

    private static string MemoryOf(Dictionary<Measure, long> census) => string.Join(", ",
        census.Where(one => one.Key.Name.EndsWith("private KiB")).Select(one => $"{one.Key.Name} {one.Value}"));

    private async Task SoakAsync()
    {
        await SetUpBackupsAsync();
        if (_settings.PlantsLeak) Steady.LeakDescriptors();
        using var outlets = new Outlets(_cluster.Scratch.DirectoryPath, _cluster.KubeConfigOf(Steady));
        var status = new StatusMonitor(outlets, Fail);
        var census = new Census(_cluster, Steady);
        var faults = new FaultSchedule(app, Steady, _settings.Seed);
        var orders = new Ledger("orders", Fail);
        Log($"before the first cycle: {MemoryOf(await census.CountAsync())}");

        var end = _clock.Elapsed + _settings.Duration;
        while (_history.CycleCount < CensusHistory.CyclesMin || _clock.Elapsed < end)
        {
            var cycle = VisitDuringCycleAsync(faults.Next(), status);
            await census.SampleMemoryAsync(until: cycle);
            var seen = await cycle;
            foreach (var visit in seen.Where(visit => visit is { Row: not null, Failure: null }))
            {
                orders.Record($"{visit.Row}");
            }

            if (_settings.PlantsLostRow && _history.CycleCount == 0) await DeleteOrderAsync(orders.Keys.First());
            var rows = await app.ReadRowsAsync();
            orders.Verify($"after cycle {_history.CycleCount + 1}", rows.Select(row => $"{row}").ToHashSet());
            await outlets.ReadHubAsync();
            await _cluster.RunAsync("backup", "now");
            await status.UntilNoOutageAsync();

            var counts = await census.CountAsync();
            _history.Add(counts);
            Log($"{orders.Keys.Count} orders; {MemoryOf(counts)}");
        }

        Log($"{_history.CycleCount} cycles; status was compared {status.OutageSampleCount} times during an outage");
    }

    private async Task SetUpBackupsAsync()
    {
        var recipient = await _cluster.RunAsync("backup", "keygen", "backup.key");
        var location = Directory.CreateDirectory(_cluster.Scratch["backups"]).FullName;
        await _cluster.RunAsync("backup", "setup", location, "--recipient", recipient.Trim());
    }

    // The visitors pause between cycles, because the members' rows and the census need a cluster at rest.
    private async Task<List<Visit>> VisitDuringCycleAsync(ScheduledFault fault, StatusMonitor status)
    {
        await using var visits = new Visits(app.Address);
        await VisitorDrill.UntilAllPathsWorkAsync(visits);
        var cycle = RunCycleAsync(fault, visits);
        await Task.WhenAll(cycle, status.CompareAsync(visits, cycle));
        await VisitorDrill.UntilAllPathsWorkAsync(visits);

        var seen = await visits.BetweenAsync(TimeSpan.Zero, visits.Now);
        var pages = Visits.SumOutages(seen.FindAll(visit => visit is { Row: null, Failure: not null }));
        var writes = Visits.SumOutages(seen.FindAll(visit => visit is { Row: not null, Failure: not null }));
        Log($"pages failed for {pages.TotalSeconds:0.0} s, and writes for {writes.TotalSeconds:0.0} s");
        return seen;
    }

    private async Task RunCycleAsync(ScheduledFault fault, Visits visits)
    {
        var name = $"team-{_history.CycleCount + 1}";
        await using var team = new Team(app, name, Fail);
        Log($"{name} arrives");
        await team.ArriveAsync();
        await fault.PrepareAsync();
        await team.StartWorkAsync(Steady);

        Log($"fault: {fault}");
        var recovery = fault.RunAsync(visits);
        await Task.WhenAll(recovery, team.WriteUntilAsync(recovery));
        Log("the cluster has recovered");

        await team.VerifyJobsAsync();
        await team.VerifyDataAsync();
        await team.LeaveAsync();
        Log($"{name} has left, after {team.Summary}");
    }

    private Task<string> DeleteOrderAsync(string id) =>
        _cluster.RunAsync("app", "db", "shell", "-a=orders", "postgres", "--", $"-cdelete from orders where id = {id}");

    private void Fail(string finding)
    {
        _findings.Enqueue(finding);
        Log($"FAILED: {finding}");
    }

    private void Log(string message) => output.WriteLine($@"{_clock.Elapsed:d\.hh\:mm\:ss} {message}");
}
