using System.Collections.Immutable;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Harness;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Nodes;

public sealed class NodeStatusUpdaterTests
{
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(40);
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly List<(NodeStatusUpdater Shim, WatchedClock Clock)> _living = [];

    // The API uses the real clock: it batches Lease writes briefly, and the fake clock waits for those writes.
    private readonly TestApi _api = new();
    private NodePressure _pressure;

    [Theory]
    [InlineData(240)]
    [InlineData(-240)]
    public async Task A_step_of_the_wall_clock_does_not_change_the_pace_of_renewals(int stepSeconds)
    {
        await using var updater = CreateUpdater("agent-1");
        updater.Start();
        await AdvanceUntilAsync(() => Renewals() >= 3);
        _living[0].Clock.Step = TimeSpan.FromSeconds(stepSeconds);
        var start = _time.GetUtcNow();
        var before = Renewals();
        await AdvanceUntilAsync(() => Renewals() >= before + 4);
        Assert.InRange(_time.GetUtcNow() - start, Grace * 3 / 4, Grace * 5 / 4);
        Assert.Equal(0, StatusWrites());
    }

    [Fact]
    public async Task A_change_of_pressure_moves_the_transition_time_of_only_its_condition()
    {
        var start = _time.GetUtcNow();
        await using var updater = CreateUpdater("agent-1");
        updater.Start();
        await AdvanceUntilAsync(() => Renewals() >= 3);
        _pressure = new(Memory: false, Disk: true);
        await AdvanceUntilAsync(() => StatusWrites() == 1);
        var conditions = _api.All<Node>()[0].Status.Conditions;
        Assert.Equal("DiskPressure", Assert.Single(conditions, one => one.LastTransitionTime > start).Type);
    }

    [Fact]
    public async Task A_node_suspended_longer_than_its_lease_reports_ready_immediately()
    {
        await using var shim = CreateUpdater("agent-1");
        shim.Start();
        await AdvanceUntilAsync(() => shim.WhenRegistered.IsCompletedSuccessfully);

        // On-time renewals cause no status writes.
        await AdvanceUntilAsync(() => Renewals() >= 4);
        Assert.Equal(0, StatusWrites());

        var suspendedAt = _time.GetUtcNow();
        _time.Advance(Grace + (Grace / 4));
        await AdvanceUntilAsync(() => StatusWrites() == 1);

        // Nobody had marked the node, so it has been ready all along.
        Assert.All(_api.All<Node>()[0].Status.Conditions, one => Assert.True(one.LastTransitionTime < suspendedAt));
    }

    [Fact]
    public async Task A_live_node_marked_unreachable_reports_ready_within_the_grace_period()
    {
        await using var shim = CreateUpdater("agent-1");
        shim.Start();
        await AdvanceUntilAsync(() => shim.WhenRegistered.IsCompletedSuccessfully);
        var lost = """{"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}}"""u8.ToArray();
        await _api.PatchAsync(
            new(Node.Resource, null, "n1"), "status", PatchKind.StrategicMerge, lost, WriteQuery.Default, default);
        var lostAt = _time.GetUtcNow();
        await AdvanceUntilAsync(() => Assert.Single(_api.All(Node.Resource)).As<Node>().IsReady);
        Assert.InRange(_time.GetUtcNow() - lostAt, TimeSpan.Zero, 2 * Grace);
    }

    [Fact]
    public async Task A_lease_is_renewed_four_times_per_announced_grace_period()
    {
        await using var shim = CreateUpdater("agent-1");
        shim.Start();
        await AdvanceUntilAsync(() => shim.WhenRegistered.IsCompletedSuccessfully);
        shim.SetGracePeriod(TimeSpan.FromSeconds(8));
        await AdvanceUntilAsync(
            () => (int?)_api.Find(Lease.Resource, "kube-node-lease", "n1")!["spec"]!["leaseDurationSeconds"] == 8);
        var start = _time.GetUtcNow();
        var before = Renewals();
        await AdvanceUntilAsync(() => Renewals() == before + 4);

        // Time advances in whole seconds whenever everything is idle, so a renewal can appear one second late.
        Assert.InRange((_time.GetUtcNow() - start).TotalSeconds, 6, 12);
    }

    [Fact]
    public async Task An_agent_is_rejected_if_a_live_agent_owns_its_node_name()
    {
        await using var first = CreateUpdater("agent-1");
        first.Start();
        await AdvanceUntilAsync(() => first.WhenRegistered.IsCompletedSuccessfully);
        await using var second = CreateUpdater("agent-2");
        second.Start();
        await AdvanceUntilAsync(() => second.WhenRegistered.IsCompleted);
        var rejection = await Assert.ThrowsAsync<NodeNameTakenException>(() => second.WhenAccepted);
        Assert.Contains("node n1 is in use by another agent", rejection.Message);
        Assert.Contains("--name", rejection.Message);
        Assert.Equal("agent-1", OwnerOfNode());
    }

    [Fact]
    public async Task An_agent_takes_the_name_of_a_dead_one_and_its_own_after_a_crash_at_once()
    {
        await using (var first = CreateUpdater("agent-1"))
        {
            first.Start();
            await AdvanceUntilAsync(() => first.WhenRegistered.IsCompletedSuccessfully);
        }

        var crashedAt = _time.GetUtcNow();
        await using (var again = CreateUpdater("agent-1"))
        {
            again.Start();
            await again.WhenRegistered.OrTimeoutAsync();
            Assert.Equal(crashedAt, _time.GetUtcNow());
        }

        _living.Clear();
        await using var other = CreateUpdater("agent-2");
        other.Start();
        await AdvanceUntilAsync(() => other.WhenRegistered.IsCompletedSuccessfully);
        Assert.InRange(_time.GetUtcNow() - crashedAt, Grace, 2 * Grace);
        Assert.Equal("agent-2", OwnerOfNode());
    }

    [Fact]
    public async Task The_name_of_a_silent_agent_with_mounted_volumes_is_taken_only_once_it_is_out_of_service()
    {
        _api.Create(Node.Resource, RuntimeNode.Parse("""
            metadata: {name: n1, annotations: {controlplane.dev/agent-id: agent-1}}
            status: {volumesInUse: [disk]}
            """));
        await using var early = CreateUpdater("agent-2");
        early.Start();
        await AdvanceUntilAsync(() => early.WhenRegistered.IsCompleted);
        var rejection = await Assert.ThrowsAsync<NodeNameTakenException>(() => early.WhenAccepted);
        Assert.Contains("mounted disk, and run: kubectl taint node n1", rejection.Message);

        _api.Patch(new(Node.Resource, null, "n1"),
            RuntimeNode.Parse($"spec: {{taints: [{{key: {Node.OutOfServiceTaint}, effect: NoExecute}}]}}"));
        await using var late = CreateUpdater("agent-2");
        late.Start();
        await AdvanceUntilAsync(() => late.WhenRegistered.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Renewals_pause_while_heartbeats_are_acknowledged_and_resume_within_the_grace_period()
    {
        await using var shim = CreateUpdater("agent-1");
        shim.Start();
        await AdvanceUntilAsync(() => shim.WhenRegistered.IsCompletedSuccessfully);
        var start = _time.GetUtcNow();
        var before = Renewals();
        await AdvanceUntilAsync(() =>
        {
            shim.OnHeartbeatAck(new(_time.GetUtcNow(), 0, 1, [], LeaseSeconds: 1000));
            return _time.GetUtcNow() >= start + (2 * Grace);
        });
        Assert.Equal(before, Renewals());

        var lastHeartbeat = _time.GetUtcNow();
        await AdvanceUntilAsync(() => Renewals() > before);
        Assert.InRange(_time.GetUtcNow() - lastHeartbeat, TimeSpan.Zero, Grace * 3 / 4);
        Assert.Equal(0, StatusWrites());
    }

    private NodeStatusUpdater CreateUpdater(string agentId)
    {
        var identity = new NodeIdentity("n1", "192.0.2.1", NodeCapacity.SimulatedDefault, new(),
            ImmutableDictionary<string, string>.Empty);
        var clock = new WatchedClock(_time);
        var shim = new NodeStatusUpdater(_api, clock,
            new(agentId, Grace, TimeSpan.FromMinutes(5), NullLogger.Instance, Random.Shared),
            [identity], () => _pressure, _ => { });
        _living.Add((shim, clock));
        return shim;
    }

    /// <summary>
    /// Advances time by one second whenever all updaters are idle, so that a busy host cannot make one late.
    /// </summary>
    private Task AdvanceUntilAsync(Func<bool> holds) => TestAgent.UntilAsync(
        () =>
        {
            if (!_living.All(one => one.Clock.IsAwaited || one.Shim.WhenRegistered.IsFaulted)) return false;
            if (holds()) return true;
            _time.Advance(TimeSpan.FromSeconds(1));
            return false;
        },
        () => string.Join('\n', _api.AttemptedWrites));

    private string? OwnerOfNode() =>
        (string?)_api.Find(Node.Resource, null, "n1")!["metadata"]!["annotations"]!["controlplane.dev/agent-id"];

    private int Renewals() => _api.AttemptedWrites.Count(write => write.Contains("leases/"));

    private int StatusWrites() =>
        _api.AttemptedWrites.Count(write => write.StartsWith("patch status of nodes/"));

    /// <summary>Wraps the fake clock to track one updater's timers.</summary>
    private sealed class WatchedClock(FakeTimeProvider time) : TimeProvider
    {
        private long _dueTicks;

        /// <summary>The offset of the wall clock.</summary>
        public TimeSpan Step { get; set; }

        /// <summary>Whether the updater's last timer is still pending.</summary>
        public bool IsAwaited => Volatile.Read(ref _dueTicks) > time.GetUtcNow().UtcTicks;

        public override long TimestampFrequency => time.TimestampFrequency;

        public override long GetTimestamp() => time.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => time.GetUtcNow() + Step;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = time.CreateTimer(callback, state, dueTime, period);
            Volatile.Write(ref _dueTicks, (time.GetUtcNow() + dueTime).UtcTicks);
            return timer;
        }
    }
}
