using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Admission;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.ApiServer.Admission;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Nodes;

public sealed class NodeLifecycleTests
{
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private readonly FakeTimeProvider _time = new(Start);
    private readonly TestApi _api;
    private readonly Dictionary<string, DateTimeOffset> _lastSeen = [];
    private readonly NodeOptions _options = new() { EvictionsPerSecond = 1 };

    public NodeLifecycleTests() => _api = new(_time);

    [Fact]
    public async Task A_node_without_heartbeats_becomes_unknown_and_unreachable_after_the_grace_period()
    {
        AddNodes(2);
        var plan = await SweepAfter(39, silent: 1);
        Assert.Empty(plan.Steps);
        Assert.Equal(TimeSpan.FromSeconds(1), plan.ReconcileAfter);

        await SweepAfter(1, silent: 1);
        var node = NodeAt(0);
        Assert.Equal(("Unknown", "NodeStatusUnknown"),
            (node.Status.Conditions.Find("Ready")!.Status, node.Status.Conditions.Find("Ready")!.Reason));
        Assert.Equal(["unreachable:NoSchedule", "unreachable:NoExecute"], TaintsOf(node));
        Assert.Empty(TaintsOf(NodeAt(1)));
    }

    [Fact]
    public async Task A_recovered_node_loses_its_taints()
    {
        AddNodes(2);
        await SweepAfter(40, silent: 1);
        SetReady("n0", "True");
        await SweepAfter(1, silent: 0);
        Assert.Empty(TaintsOf(NodeAt(0)));
    }

    [Fact]
    public async Task A_node_that_reports_not_ready_gets_the_not_ready_taint()
    {
        AddNodes(2);
        SetReady("n1", "False");
        await SweepAfter(1, silent: 0);
        Assert.Equal(["not-ready:NoSchedule", "not-ready:NoExecute"], TaintsOf(NodeAt(1)));
    }

    [Fact]
    public async Task A_node_that_shuts_down_gets_no_new_pods_and_loses_its_own_only_once_it_is_unreachable()
    {
        AddNodes(2);
        _api.Patch(new ResourceKey(Node.Resource, null, "n0"),
            Parse("""{"status":{"conditions":[{"type":"Ready","status":"False","reason":"NodeShutdown"}]}}"""));
        await SweepAfter(1, silent: 0);
        Assert.Equal(["not-ready:NoSchedule"], TaintsOf(NodeAt(0)));
        await SweepAfter(40, silent: 1);
        Assert.Equal(["unreachable:NoSchedule", "unreachable:NoExecute"], TaintsOf(NodeAt(0)));
    }

    [Fact]
    public async Task If_all_nodes_are_unreachable_a_partition_is_assumed_and_nothing_is_evicted()
    {
        AddNodes(3);
        AddPod("p", "n0", tolerationSeconds: 0);
        await SweepAfter(40, silent: 3);
        await SweepAfter(1000, silent: 3);
        Assert.All(_api.All<Node>(), node => Assert.Equal(["unreachable:NoSchedule"], TaintsOf(node)));
        Assert.False(_api.All<Pod>()[0].Metadata.IsBeingDeleted);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(3, false)]
    public async Task Fast_recovery_evicts_within_55_seconds_unless_more_nodes_time_out(int silent, bool isEvicted)
    {
        AddNodes(5);
        AddPod("p", "n0",
            FastRecovery.TolerationSeconds(FastRecoveryTests.PodOf(), new() { AllowsFastRecovery = true }));

        // The others send their last heartbeat a whole interval after the first node.
        await SweepAfter(10, silent: 1);
        for (var second = 10; second < 55; second++) await SweepAfter(1, silent);
        Assert.Equal(isEvicted, _api.All<Pod>()[0].Metadata.IsBeingDeleted);
    }

    [Fact]
    public async Task A_small_cluster_with_most_nodes_unreachable_evicts_nothing()
    {
        AddNodes(5);
        await SweepAfter(40, silent: 3);
        Assert.DoesNotContain(_api.All<Node>(), node => TaintsOf(node).Contains("unreachable:NoExecute"));
    }

    [Fact]
    public async Task A_partition_of_a_large_cluster_stops_eviction_even_on_the_first_unreachable_nodes()
    {
        AddNodes(100);
        for (var i = 0; i < 100; i++) AddPod($"p{i:00}", $"n{i}", tolerationSeconds: 30);
        // Leases are renewed at different times, so eviction starts on the first nodes before the others time out.
        await SweepAfter(40, silent: 5);
        await SweepAfter(1, silent: 5);
        Assert.Equal(2, EvictingCount());
        await SweepAfter(40, silent: 60);
        Assert.Equal(0, EvictingCount());
        await SweepAfter(1000, silent: 60);
        Assert.DoesNotContain(_api.All<Pod>(), pod => pod.Metadata.IsBeingDeleted);

        // The network recovers except for three nodes, whose toleration period restarts.
        foreach (var node in _api.All<Node>().Skip(3)) SetReady(node.Metadata.Name, "True");
        await SweepAfter(1, silent: 3);
        Assert.Equal(1, EvictingCount());
        Assert.DoesNotContain(_api.All<Pod>(), pod => pod.Metadata.IsBeingDeleted);
        await SweepAfter(31, silent: 3);
        Assert.Single(_api.All<Pod>(), pod => pod.Metadata.IsBeingDeleted);
    }

    [Fact]
    public async Task A_user_taint_still_evicts_pods_during_a_partition()
    {
        AddNodes(5);
        AddPod("p", "n4");
        await SweepAfter(40, silent: 4);
        _api.Patch(new(Node.Resource, null, "n4"),
            Parse("""{"spec":{"taints":[{"key":"mine","effect":"NoExecute"}]}}"""));
        await SweepAfter(1, silent: 4);
        Assert.True(_api.Find<Pod>("ns", "p")!.Metadata.IsBeingDeleted);
    }

    [Fact]
    public async Task Eviction_is_rate_limited_across_leader_changes()
    {
        AddNodes(6);
        await SweepAfter(40, silent: 3);
        Assert.Equal(1, EvictingCount());
        // The only state is on the nodes, so a second sweep at the same instant is equivalent to a new leader's.
        await SweepAfter(0, silent: 3);
        Assert.Equal(1, EvictingCount());
        await SweepAfter(1, silent: 3);
        Assert.Equal(2, EvictingCount());
    }

    [Fact]
    public async Task Pods_are_evicted_from_an_unreachable_node_when_their_toleration_expires()
    {
        AddNodes(3);
        AddPod("patient", "n0", tolerationSeconds: null);
        AddPod("short", "n0", tolerationSeconds: 10);
        AddPod("silent", "n0");
        await SweepAfter(40, silent: 1);
        var plan = await SweepAfter(1, silent: 1);
        Assert.Equal(TimeSpan.FromSeconds(9), plan.ReconcileAfter);
        await SweepAfter(9, silent: 1);
        var evicted = Assert.Single(_api.All<Pod>(), pod => pod.Metadata.IsBeingDeleted);
        Assert.Equal("short", evicted.Metadata.Name);
        Assert.Equal("DeletionByTaintManager", evicted.Status.Conditions.Find("DisruptionTarget")!.Reason);
        Assert.False(_api.Find<Pod>("ns", "patient")!.IsReady);

        // A pod without the default toleration gets the default period.
        await SweepAfter(290, silent: 1);
        Assert.Equal(["short", "silent"], _api.All<Pod>().Where(pod => pod.Metadata.IsBeingDeleted).Select(pod =>
            pod.Metadata.Name));
    }

    [Fact]
    public async Task A_toleration_period_starts_with_a_users_taint_or_with_the_later_arrival_of_the_pod()
    {
        const string Minute = ""","tolerations":[{"operator":"Exists","effect":"NoExecute","tolerationSeconds":60}]""";
        AddNodes(1);
        AddPod("early", "n0", Minute);
        AddPod("intolerant", "n0");
        await SweepAfter(100, silent: 0);
        _api.Patch(new(Node.Resource, null, "n0"), Parse("""{"spec":{"taints":[{"key":"a","effect":"NoExecute"}]}}"""));
        Assert.Equal(["early"], await StayingAfter(0));
        Assert.Equal(["early"], await StayingAfter(59));
        AddPod("late", "n0", Minute);
        Assert.Equal(["late"], await StayingAfter(1));
        Assert.Empty(await StayingAfter(59));

        async Task<IEnumerable<string>> StayingAfter(int seconds)
        {
            await SweepAfter(seconds, silent: 0);
            return _api.All<Pod>().Where(pod => pod.IsAlive).Select(pod => pod.Metadata.Name);
        }
    }

    [Fact]
    public async Task An_extreme_toleration_affects_only_its_own_pod()
    {
        AddNodes(3);
        AddPod("eternal", "n0", tolerationSeconds: long.MaxValue);
        AddPod("short", "n0", tolerationSeconds: 10);
        await SweepAfter(40, silent: 1);
        await SweepAfter(10, silent: 1);
        Assert.Equal(["short"],
            _api.All<Pod>().Where(pod => pod.Metadata.IsBeingDeleted).Select(pod => pod.Metadata.Name));

        // A user can write a taint with a timestamp in the far future.
        _api.Patch(new(Node.Resource, null, "n1"),
            Parse("""{"spec":{"taints":[{"key":"mine","effect":"NoExecute","timeAdded":"9999-12-31T23:59:59Z"}]}}"""));
        _api.Create(Pod.Resource, Parse(
            """{"metadata":{"name":"late"},"spec":{"nodeName":"n1","containers":[{"name":"c","image":"i"}],"tolerations":[{"key":"mine","operator":"Exists","effect":"NoExecute","tolerationSeconds":60}]},"status":{"phase":"Running"}}"""));
        await SweepAfter(1, silent: 1);
        Assert.False(_api.Find<Pod>("ns", "late")!.Metadata.IsBeingDeleted);
    }

    [Fact]
    public void A_node_that_fails_is_reported_and_does_not_block_the_others()
    {
        AddNodes(3);
        _time.Advance(TimeSpan.FromSeconds(50));
        var plan = Sweep(name => name switch
        {
            "n0" => throw new OverflowException("planted"),
            "n1" => Start,
            _ => _time.GetUtcNow(),
        });
        var failure = Assert.Single(plan.Failures);
        Assert.Equal(("n0", "planted"), (failure.Subject.Name, failure.Error.Message));
        Assert.Contains(plan.Steps, step => step is PlanStep.Patch { Key.Name: "n1", Subresource: "status" });
    }

    [Fact]
    public async Task Pressure_and_cordon_become_taints_and_others_taints_stay()
    {
        AddNodes(1);
        _api.Patch(new(Node.Resource, null, "n0"), Parse("""{"spec":{"unschedulable":true,"taints":[{"key":"mine","effect":"NoSchedule"}]},"status":{"conditions":[{"type":"Ready","status":"True"},{"type":"DiskPressure","status":"True"}]}}"""));
        await SweepAfter(1, silent: 0);
        Assert.Equal(["mine:NoSchedule", "disk-pressure:NoSchedule", "unschedulable:NoSchedule"], TaintsOf(NodeAt(0)));
    }

    private async Task<Plan> SweepAfter(int seconds, int silent)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        foreach (var node in _api.All<Node>().Skip(silent)) _lastSeen[node.Metadata.Name] = _time.GetUtcNow();
        var plan = Sweep(name => _lastSeen.TryGetValue(name, out var time) ? time : null);
        var outcomes = await new PlanExecutor(_api, new(_api, _time, NullLogger.Instance), "node-controller")
            .ExecutePerObjectAsync(plan, CancellationToken.None);
        Assert.All(outcomes, outcome => Assert.IsType<PlanOutcome.Succeeded>(outcome));
        return plan;
    }

    private Plan Sweep(Func<string, DateTimeOffset?> lastSeen)
    {
        var names = _api.All<Node>().Select(node => node.Metadata.Name).ToList();
        return NodeLifecycle.Sweep(new ApiWorld(_api, _time.GetUtcNow()), names, names.Count, _options, lastSeen);
    }

    private void AddNodes(int count)
    {
        for (var i = 0; i < count; i++)
        {
            _api.Create(Node.Resource, Parse($$$"""{"metadata":{"name":"n{{{i}}}"},"status":{"conditions":[{"type":"Ready","status":"True","lastHeartbeatTime":"2026-01-01T00:00:00Z"}]}}"""));
            _lastSeen[$"n{i}"] = Start;
        }
    }

    private void AddPod(string name, string node, long? tolerationSeconds)
    {
        var seconds = tolerationSeconds is { } number ? $",\"tolerationSeconds\":{number}" : "";
        AddPod(name, node, $$""","tolerations":[{"key":"node.kubernetes.io/unreachable","operator":"Exists","effect":"NoExecute"{{seconds}}}]""");
    }

    private void AddPod(string name, string node, string more = "") => _api.Create(Pod.Resource, Parse(
        $$$"""{"metadata":{"name":"{{{name}}}"},"spec":{"nodeName":"{{{node}}}","containers":[{"name":"c","image":"i"}]{{{more}}} },"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}"""));

    private void SetReady(string node, string status) =>
        _api.Patch(new ResourceKey(Node.Resource, null, node),
            Parse($$$"""{"status":{"conditions":[{"type":"Ready","status":"{{{status}}}"}]}}"""));

    private Node NodeAt(int index) => _api.All<Node>()[index];

    private int EvictingCount() => _api.All<Node>().Count(NodeTaints.IsEvicting);

    private static IEnumerable<string> TaintsOf(Node node) =>
        node.Spec.Taints.Select(taint => $"{taint.Key.Split('/')[^1]}:{taint.Effect}");

    private static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;
}
