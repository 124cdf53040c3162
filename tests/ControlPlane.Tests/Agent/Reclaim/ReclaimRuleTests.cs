using System.Text.Json;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Reclaim;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Tests.Agent.Usage;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Reclaim;

/// <summary>What a node lends, reports, admits and evicts. Every pod requests one CPU and 1000 bytes.</summary>
public sealed class ReclaimRuleTests
{
    private const string Revocable = "'controlplane.dev/revocable':'true'";

    private static readonly NodeIdentity Identity =
        new("n1", "127.0.0.1", NodeCapacity.Parse("cpu=1,pods=3"), new NodeSystemInfo(),
            new Dictionary<string, string>());

    private readonly UsageHistoryStore _history = new();

    [Fact]
    public void A_pod_lends_only_with_a_recent_history_and_unless_it_opts_out()
    {
        Assert.Equal((0, 0), IdleAt(0, PodOf("a")));
        Record("a", 0, 290, 200);
        Assert.Equal((0, 0), IdleAt(290, PodOf("a")));
        Record("a", 290, 600, 200);
        Assert.Equal((750, 750), IdleAt(600, PodOf("a"), PodOf("new")));
        Assert.Equal((0, 0), IdleAt(600, PodOf("a", "'controlplane.dev/lend':'false'")));
        Assert.Equal((750, 750), IdleAt(660, PodOf("a")));
        Assert.Equal((0, 0), IdleAt(1500, PodOf("a")));
    }

    [Fact]
    public void The_prediction_is_the_peak_of_the_sum_within_ten_hours()
    {
        Record("a", 0, 300, 900);
        Record("a", 300, 36_600, 100);
        Record("b", 0, 300, 100);
        Record("b", 300, 600, 800);
        Record("b", 600, 36_600, 100);
        Assert.Equal((900, 900), IdleAt(35_990, PodOf("a"), PodOf("b")));
        Assert.Equal((1700, 1700), IdleAt(36_600, PodOf("a"), PodOf("b")));

        // A younger pod may peak together with any earlier peak.
        Record("young", 35_400, 36_000, 500);
        Assert.Equal((500, 500), IdleAt(35_990, PodOf("a"), PodOf("young")));
    }

    [Fact]
    public void A_short_burst_counts_fully_for_memory_and_by_its_mean_for_CPU()
    {
        Record("a", 290, 300, 900);
        Record("a", 300, 900, 10);
        Assert.Equal((920, 50), IdleAt(900, PodOf("a")));
    }

    [Fact]
    public void A_pod_that_was_OOM_killed_lends_no_memory()
    {
        Record("a", 0, 300, 200);
        _history.Add(UsageHistoryTests.Series("a", "a", new UsageSample(300, 1, 200, 200, 300) { OomKilled = true }));
        Record("a", 301, 891, 200);
        Assert.Equal(0, IdleAt(900, PodOf("a")).Memory);
    }

    [Fact]
    public async Task A_noisy_offer_is_written_once_a_minute_and_a_drop_at_once()
    {
        var api = new TestApi();
        var time = new FakeTimeProvider();
        var node = api.Create(Node.Resource, NodeDocument.Create(Identity, "id", default, time.GetUtcNow()));
        var firstEviction = new TaskCompletionSource();
        var nextEviction = new TaskCompletionSource();
        await using var tasks = new TaskSupervisor(NullLogger.Instance, time);
        var reporter = new RevocableReporter(api, "n1", ReadOffer, tasks, time, NullLogger.Instance);
        reporter.OnNodeChanged(node.As<Node>());
        Assert.Equal(1000, await ReportAsync(1000));
        var versions = new HashSet<long>();
        for (var second = 1; second < 600; second++)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            await ReportAsync(1000 + (second % 7 * 10));
            versions.Add(api.Find(node.Key)!.ResourceVersion);
        }

        Assert.Equal(10, versions.Count);
        Assert.Equal(800, await ReportAsync(800));
        Assert.Null(await ReportAsync(0));

        // The clock stands still, so only the eviction can wake the reporter.
        reporter.Start();
        await TestAgent.UntilAsync(() => Reported() == 900, () => "the offer is made");
        firstEviction.SetResult();
        await TestAgent.UntilAsync(() => Reported() is null, () => "the offer is withdrawn");
        await tasks.DisposeAsync();

        Assert.Equal(700, await ReportAsync(700));

        (Task, RevocableCapacity?) ReadOffer() => firstEviction.Task.IsCompleted
            ? (nextEviction.Task, null) : (firstEviction.Task, new RevocableCapacity(900, 0, time.GetUtcNow()));

        async Task<long?> ReportAsync(long milli)
        {
            await reporter.ReportAsync(new(milli, 0, time.GetUtcNow()), default);
            return Reported();
        }

        long? Reported() => RevocableCapacity.Of(api.Find(node.Key)!.As<Node>())?.CpuMilli;
    }

    [Fact]
    public void Borrowers_hold_a_pod_slot_but_no_CPU()
    {
        var node = NodeDocument.Create(Identity, "id", default, default).Deserialize(Node.TypeInfo)!;
        var owner = PodOf("a");
        var borrower = PodOf("b", Revocable);
        Assert.Null(NodeFit.Check(borrower, node, [owner, borrower]));
        Assert.Null(NodeFit.Check(owner, node, [borrower, borrower]));
        Assert.Equal("OutOfcpu", NodeFit.Check(owner, node, [owner])?.Reason);
        Assert.Equal("OutOfpods", NodeFit.Check(borrower, node, [owner, borrower, borrower])?.Reason);
    }

    [Fact]
    public async Task A_node_that_cannot_enforce_says_why_and_rejects_borrowers()
    {
        const string why = "cgroups need root";
        var node = NodeDocument.Create(Identity with { ReclaimObstacle = why }, "id", new(false, false, ""), default);
        Assert.Contains($"the node offers no revocable capacity: {why}", node.ToJsonString());
        var rejection = await new PodAdmitter(new TestApi(), "n1", why).AdmitAsync(new(PodOf("b", Revocable)), default);
        Assert.EndsWith(why, rejection?.Message);
    }

    [Fact]
    public void The_condition_has_a_transition_time_when_an_upgrade_adds_it_to_a_ready_node()
    {
        var node = Identity with { ReclaimProbedAt = DateTimeOffset.UnixEpoch };
        var pressure = new NodePressure(false, false, "");
        var patch = NodeDocument.StatusPatch(node, pressure, pressure, default, readySince: null);
        Assert.Equal("1970-01-01T00:00:00Z", (string?)patch["status"]!["conditions"]![1]!["lastTransitionTime"]);
    }

    [Fact]
    public void Only_enough_borrowers_are_evicted_first_those_above_their_request_and_then_the_youngest()
    {
        static Borrower Of(string name, int start, long bytes, bool isEvicted = false) =>
            new(PodOf(name, Revocable), DateTimeOffset.FromUnixTimeSeconds(start), bytes, isEvicted);
        static string Names(List<Borrower> victims) => string.Join(' ', victims.Select(one => one.Pod.Metadata.Name));
        List<Borrower> all = [Of("greedy", 0, 1100), Of("old", 1, 900), Of("young", 2, 900), Of("dying", 0, 100, true)];
        Assert.Equal("", Names(BorrowerVictims.ForMemory(all, 100)));
        Assert.Equal("greedy", Names(BorrowerVictims.ForMemory(all, 1200)));
        Assert.Equal("greedy young", Names(BorrowerVictims.ForMemory(all, 1201)));
        Assert.Equal("", Names(BorrowerVictims.ForCpu(all, freeMilli: 1500)));
        Assert.Equal("young old", Names(BorrowerVictims.ForCpu(all, freeMilli: 500)));
    }

    [Theory]
    [InlineData(9500, 10_000, true)]
    [InlineData(6000, 10_000, false)]
    [InlineData(1000, 1000, false)]
    [InlineData(9500, 0, false)]
    public void An_eviction_or_an_OOM_kill_counts_only_if_the_borrower_has_filled_its_node(
        long usedBytes, long lendableBytes, bool counts)
    {
        var victim = new Borrower(PodOf("a", Revocable), default, usedBytes, IsEvicted: false)
        {
            LendableBytesMax = lendableBytes,
        };
        var exit = new PodInput.Exited(0, 0, 137, default, "OOMKilled") { Usage = new(TimeSpan.Zero, usedBytes) };

        var eviction = BorrowerVictims.EvictionOf(victim, PodInput.Stop.Revocation("low memory"));
        var kill = BorrowerVictims.OfOomKill(victim.Pod, PodInput.Stop.OomKill(exit), lendableBytes);

        Assert.Equal(counts, eviction.EvictionMessage!.EndsWith("raise its memory request.", StringComparison.Ordinal));
        Assert.Equal(counts, kill.EvictionMessage!.EndsWith("raise its memory request.", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(Revocable, "True", "Ignore")]
    [InlineData(Revocable, "False", "Count")]
    [InlineData("", "True", "Count")]
    public void A_Job_ignores_only_the_disruption_of_a_borrower(string annotation, string disrupted, string action)
    {
        var pod = PodOf("a", annotation,
            $"'phase':'Failed','conditions':[{{'type':'DisruptionTarget','status':'{disrupted}'}}]");
        Assert.Equal(action, PodFailureRules.Evaluate(new(), pod).Action);
    }

    private static Pod PodOf(string name, string annotation = "", string status = "") => Given.Parse($$"""
        {'metadata':{'name':'{{name}}','uid':'{{name}}','annotations':{ {{annotation}} } },'status':{ {{status}} },
        'spec':{'nodeName':'n1','containers':[{'name':'c','resources':{'requests':{'cpu':'1','memory':'1000'} } }]} }
        """).Deserialize(Pod.TypeInfo)!;

    private void Record(string pod, int from, int to, int used)
    {
        for (var time = from; time < to; time += 10)
        {
            _history.Add(UsageHistoryTests.Series("a", pod, new UsageSample(time, 10, used, used, used)));
        }
    }

    private (long Cpu, long Memory) IdleAt(long now, params Pod[] pods)
    {
        var (cpu, memory) = NodeForecast.Of(pods, _history, now, periodSeconds: 300);
        return (cpu.Idle, memory.Idle);
    }
}
