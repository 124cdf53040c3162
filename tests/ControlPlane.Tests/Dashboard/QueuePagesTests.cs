using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Usage;
using ControlPlane.Health.Objects;
using ControlPlane.Tests.Health.Objects;

namespace ControlPlane.Tests.Dashboard;

/// <summary>What a user sees who may read queues, but no nodes.</summary>
public sealed class QueuePagesTests
{
    private const string Gang = "schedulingGroup: {podGroupName: g}";
    private const string Message = "the words of the scheduler";

    private static readonly DateTimeOffset Now = new(2026, 1, 3, 1, 2, 0, TimeSpan.Zero);

    private readonly GivenItems _items = [];

    public QueuePagesTests()
    {
        _items.Add("Queue", "default",
            "status: {pool: {total: {nvidia.com/gpu: '48'}, largestNode: {nvidia.com/gpu: '8'}, nextQueue: a}}");
        _items.Add("Queue", "top", "spec: {limit: {nvidia.com/gpu: '32'}}");
        _items.Add("Queue", "a", "spec: {parent: top}");
        _items.Add("Namespace", "a", "spec: {}", "labels: {controlplane.dev/queue: a}");
    }

    private ClusterSnapshot Cluster => new(_items, Now);

    [Theory]
    [InlineData(8, "Capacity", null)]
    [InlineData(8, "QueueLimit", null)]
    [InlineData(8, "GangCapacity", null)]
    [InlineData(1, "GangIncomplete", Message)]
    [InlineData(16, "FitsNoNode", "requests 16 GPUs; the largest node has 8")]
    [InlineData(8, "GangTooLarge", "56 GPUs; the pool has 48")]
    [InlineData(5, "ExceedsQueueLimit", "35 GPUs; the limit of queue top is 32")]
    [InlineData(1, "Constraints", Message)]
    public void A_pod_is_queued_only_if_waiting_can_start_it(int gpus, string cause, string? fault)
    {
        var owner = GivenItems.OwnedBy(_items.Add("Job", "a/j", "spec: {}"));
        for (var index = 0; index < 7; index++) AddPod($"a/p{index}", owner, Gang, gpus, Enum.Parse<WaitCause>(cause));
        var problem = Assert.Single(Cluster.Problems);
        Assert.Equal(fault is null ? "is queued" : "cannot be scheduled", problem.What);
        Assert.Contains(fault ?? Message, problem.Reason);
        Assert.Equal(fault is null, Assert.Single(WaitingRow.LineOf(Cluster)).Place == 1);
    }

    [Fact]
    public void A_gang_is_queued_once_its_last_member_has_arrived()
    {
        AddPod("a/p0", spec: Gang, cause: WaitCause.GangIncomplete);
        AddPod("a/p1", spec: Gang, cause: WaitCause.GangCapacity);
        Assert.True(Assert.Single(WaitingRow.LineOf(Cluster)).Wait.IsQueued);
    }

    [Fact]
    public void A_backlog_is_not_counted_as_running_and_hides_no_failure()
    {
        var job = _items.Add("Job", "a/j", "spec: {completions: 9}, status: {active: 4, succeeded: 2}");
        for (var index = 0; index < 3; index++) AddPod($"a/j-{index}", GivenItems.OwnedBy(job));
        _items.Add("Pod", "a/j-3", "spec: {nodeName: n1}, status: {containerStatuses: "
            + "[{name: c, state: {waiting: {reason: ErrImagePull}}}]}", GivenItems.OwnedBy(job));
        Assert.Equal("2 of 9 done · 1 running · 3 queued", Assert.Single(Cluster.Workloads).State);
        Assert.Equal("cannot start", Assert.Single(Cluster.Problems).What);
    }

    [Fact]
    public void The_line_has_the_reservation_first_and_then_priorities_and_the_turns_of_users()
    {
        foreach (var name in (string[])["ann-1", "ann-2", "bob-1"])
        {
            AddPod($"a/{name}", $"annotations: {{controlplane.dev/submitter: {name[..3]}}}");
        }

        AddPod("a/urgent", spec: "priority: 9");
        AddPod("ns/gang-0", spec: Gang);
        AddPod("ns/gang-1", spec: Gang);
        _items.Add("Queue", "b", $"status: {{reservation: {{podUid: {_items[^1].Object.Uid}}}}}");
        Assert.Equal(["gang-0 1", "urgent 1", "ann-1 2", "bob-1 3", "ann-2 4"],
            WaitingRow.LineOf(Cluster).Select(row => $"{row.Owner.Name} {row.Place}"));
    }

    [Fact]
    public void History_has_gaps_omits_unwritten_minutes_and_counts_a_child_queue_once()
    {
        var intervals = ((int[])[62, 32, 17])
            .Select(ago => new QueueUsageInterval { Start = Now.AddMinutes(-ago), GpuMilliSeconds = 1_800_000 });
        var history = new ShareHistory([UsageOf("a", 2) with { Intervals = [.. intervals] }, UsageOf("top", 5)], Now);
        var gpus = Assert.Single(history.ChartsFor(Cluster, _ => "").Resources);
        Assert.Equal([null, 2, null, 2], Assert.Single(gpus.Recent.Series).Values[^4..]);
        Assert.Equal(["a 2", "top 3"], gpus.Daily.Series.Select(one => $"{one.Label} {one.Values[^2]}"));

        static QueueUsage UsageOf(string queue, int hours) => new()
        {
            Metadata = new() { Name = queue },
            Days = [new() { Date = "2026-01-02", GpuMilliSeconds = hours * 3_600_000 }],
        };
    }

    [Fact]
    public void The_daily_bars_are_right_for_a_day_on_which_a_queue_had_another_parent()
    {
        var history = new ShareHistory([UsageOf("a", 2, 2), UsageOf("former", 5, 3), UsageOf("top", 4, 4)], Now);
        var gpus = Assert.Single(history.ChartsFor(Cluster, _ => "").Resources);
        Assert.Equal(["a 2", "former 3", "top 4"], gpus.Daily.Series.Select(one => $"{one.Label} {one.Values[^2]}"));

        static QueueUsage UsageOf(string queue, int hours, int ownHours)
        {
            var own = new QueueOwnUsage { GpuMilliSeconds = ownHours * 3_600_000 };
            var day = new QueueUsageDay { Date = "2026-01-02", GpuMilliSeconds = hours * 3_600_000, Own = own };
            return new() { Metadata = new() { Name = queue }, Days = [day] };
        }
    }

    private void AddPod(
        string path, string metadata = "labels: {}", string spec = "priority: 0", int gpus = 1,
        WaitCause cause = WaitCause.Capacity)
    {
        var container = $"{{resources: {{requests: {{nvidia.com/gpu: '{gpus}'}}}}}}";
        _items.Add("Pod", path,
            $"spec: {{{spec}, containers: [{container}]}}, {GivenItems.Waiting(Message, cause)}", metadata);
    }
}
