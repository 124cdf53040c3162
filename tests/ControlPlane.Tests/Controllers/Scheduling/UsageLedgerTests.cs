using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Tests.Controllers.Scheduling.Preemption;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>The clock starts at midnight of 2026-01-01. Queue a runs 2 CPUs, 4 GiB and half a GPU.</summary>
public sealed class UsageLedgerTests : IDisposable
{
    private readonly SteppedCluster _cluster = new();

    public UsageLedgerTests()
    {
        _cluster.AddNode("n", gpus: 1);
        _cluster.AddQueue("parent");
        _cluster.AddQueue("a", "'parent':'parent'");
        _cluster.Add(new("train", "a", Cpu: 2, MemoryGi: 4) { GpuMilli = 500 });
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task Hours_are_split_at_midnight_and_count_children_but_no_reservation()
    {
        _cluster.Time.Advance(TimeSpan.FromHours(23));
        _cluster.Add(new("own", "parent"));
        _cluster.Add(new("other", "ns"));
        await _cluster.StepAsync();
        _cluster.AddGang(new("waiting", "a", Cpu: 4), 2);
        await _cluster.StepAsync();
        Assert.NotEmpty(_cluster.State.Reserving);
        await RunAsync(minutes: 180, step: 45);
        Assert.Equal(new("a", 2, 4, 0.5), HoursOf("a", "yesterday"));
        Assert.Equal(new("parent", 6, 8, 1), HoursOf("parent", "today"));
        Assert.Equal(new("default", 3, 0, 0), HoursOf("default", "2026-01"));
    }

    [Fact]
    public async Task Elections_and_failed_writes_lose_nothing_and_count_nothing_twice()
    {
        await RunAsync(minutes: 14);
        _cluster.ChangeLeader();
        await RunAsync(minutes: 16);
        _cluster.Api.Reject = (verb, _) => verb == "update" ? ApiErrors.Internal("planted") : null;
        await RunAsync(minutes: 15);
        _cluster.Api.Reject = (_, _) => null;
        _cluster.Api.AfterWrite = _ => throw ApiErrors.Internal("the response was lost");
        await RunAsync(minutes: 15);
        _cluster.Api.AfterWrite = _ => { };
        _cluster.Remove(Assert.Single(_cluster.Pods));
        await RunAsync(minutes: 15);
        Assert.Equal(new("a", 2, 4, 0.5), HoursOf("a", ""));

        var revision = _cluster.Api.Revision;
        await RunAsync(minutes: 15);
        Assert.Equal(revision, _cluster.Api.Revision);
    }

    [Fact]
    public async Task Quarter_hours_have_own_pods_and_preemptions_survive_an_election_and_omit_an_outage()
    {
        _cluster.Add(new("own", "parent"));
        await RunAsync(minutes: 9);
        _cluster.ChangeLeader();
        await RunAsync(minutes: 7);
        _cluster.State.History.CountPreemption("a");
        await RunAsync(minutes: 10);
        _cluster.Time.Advance(TimeSpan.FromMinutes(34));
        _cluster.ChangeLeader();
        await RunAsync(minutes: 10);

        Assert.Equal(["00:00 0", "00:15 1", "01:00 0"],
            IntervalsOf("a")!.Select(one => $"{one.Start:HH:mm} {one.PreemptedPods}"));
        Assert.Equal(500 * 900, IntervalsOf("a")![0].GpuMilliSeconds);
        Assert.Equal(1000 * 900, IntervalsOf("parent")![0].CpuMilliSeconds);
    }

    [Fact]
    public async Task Quarter_hours_add_a_bounded_size()
    {
        await RunAsync(minutes: 5005, step: 1001);
        Assert.Equal(QueueUsage.IntervalsMax, IntervalsOf("a")!.Count);
        Assert.InRange(_cluster.Api.All(QueueUsage.Resource).Max(one => one.Json.Length), 1, 30_000);
    }

    [Fact]
    public async Task A_day_has_the_part_of_the_queue_itself()
    {
        _cluster.Add(new("own", "parent"));
        await RunAsync(minutes: 51 * 60, step: 60);

        var days = _cluster.Api.Find<QueueUsage>(null, "parent")!.Days;
        Assert.Equal(3000 * 86_400, days[1].CpuMilliSeconds);
        Assert.Equal(new QueueOwnUsage { CpuMilliSeconds = 1000 * 86_400 }, days[1].Own);
    }

    [Fact]
    public async Task What_a_pod_reports_of_its_GPU_counts_for_its_queue_and_the_parent()
    {
        await _cluster.StepAsync();
        var message = new GpuUse(500, 400, 100, 400).Message;
        var condition = $"{{'type':'{GpuUse.ConditionType}','status':'True','message':'{message}'}}";
        var patch = Given.Parse($"{{'status':{{'conditions':[{condition}]}}}}");
        _cluster.Api.Patch(SteppedCluster.KeyOf(Assert.Single(_cluster.Pods)), patch, "status");
        await RunAsync(minutes: 20);
        Assert.All([HoursOf("a", ""), HoursOf("parent", "")],
            hours => Assert.Equal((80.0, 25.0), (hours.GpuBusyPercent!.Value, hours.GpuMemoryPercent!.Value)));
    }

    [Fact]
    public async Task The_last_400_days_are_kept()
    {
        await RunAsync(minutes: 402 * 1440, step: 201 * 1440);
        Assert.Equal(0, HoursOf("a", "2026-01-02").Cpu);
        Assert.Equal(400 * 48, HoursOf("a", "2026-01..today").Cpu);
    }

    [Theory]
    [InlineData("", "2026-01-01..2026-01-31")]
    [InlineData("2024-02", "2024-02-01..2024-02-29")]
    [InlineData("2025-11..yesterday", "2025-11-01..2025-12-31")]
    [InlineData("9999-12", "9999-12-01..9999-12-31")]
    [InlineData("2026-02-30", null)]
    [InlineData("today..yesterday", null)]
    [InlineData("2026-01..", null)]
    public void A_period_is_a_day_a_month_or_a_range(string text, string? expected) =>
        Assert.Equal(expected, UsagePeriod.Parse(text, _cluster.Time.GetUtcNow())?.ToString());

    private IReadOnlyList<QueueUsageInterval>? IntervalsOf(string queue) =>
        _cluster.Api.Find<QueueUsage>(null, queue)!.Intervals;

    private UsageHours HoursOf(string queue, string period) =>
        UsagePeriod.Parse(period, _cluster.Time.GetUtcNow())!.HoursOf(_cluster.Api.Find<QueueUsage>(null, queue)!);

    private async Task RunAsync(int minutes, int step = 1)
    {
        await _cluster.StepAsync();
        for (var elapsed = 0; elapsed < minutes; elapsed += step)
        {
            _cluster.Time.Advance(TimeSpan.FromMinutes(step));
            await _cluster.StepAsync();
        }
    }
}
