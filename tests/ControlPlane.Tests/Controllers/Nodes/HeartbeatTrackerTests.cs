using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Nodes;

public sealed class HeartbeatTrackerTests
{
    private const string Ready = """{"type":"Ready","status":"True"}""";

    private static readonly (string Spec, string Conditions)[] Nodes =
    [
        ("", Ready),
        ("", ""),
        ("", """{"type":"Ready","status":"False"}"""),
        ("", Ready + """,{"type":"DiskPressure","status":"True"}"""),
        ("\"unschedulable\":true", Ready),
        ("\"taints\":[{\"key\":\"node.kubernetes.io/unreachable\",\"effect\":\"NoSchedule\"}]", Ready),
    ];

    [Fact]
    public async Task A_sweep_of_suspect_nodes_plans_the_same_as_a_full_sweep()
    {
        var time = new FakeTimeProvider();
        var api = new TestApi(time);
        var options = new NodeOptions();
        var start = time.GetUtcNow();
        var names = Nodes.Select((_, index) => $"n{index}").ToList();
        foreach (var (name, (spec, conditions)) in names.Zip(Nodes))
        {
            api.Create(Node.Resource, JsonNode.Parse($$"""
                {"metadata":{"name":"{{name}}"},"spec":{ {{spec}} },"status":{"conditions":[{{conditions}}]} }
                """)!.AsObject());
        }

        var informers = new InformerSet(api, time, NullLogger.Instance);
        var heartbeats = new HeartbeatTracker(
            new(api, informers, new EventRecorder(api, time, NullLogger.Instance), time,
                NullLogger.Instance), options);
        informers.For(Pod.Resource);
        using var stop = new CancellationTokenSource();
        var running = informers.RunAsync(stop.Token);
        foreach (var informer in informers.All) await informer.WhenSynced(TestContext.Current.CancellationToken);

        for (var now = start; now < start + (2 * options.StartupGracePeriod); now += TimeSpan.FromSeconds(0.5))
        {
            time.SetUtcNow(now);
            var world = new CacheWorld([.. informers.All], now);
            var whole = NodeLifecycle.Sweep(world, names, names.Count, options, _ => start);
            Assert.NotEmpty(whole.Steps);
            Assert.Equal(Describe(whole), Describe(heartbeats.Sweep(world)));
        }

        await stop.CancelAsync();
        await running;
    }

    [Theory]
    [InlineData(2, 40, 0)]
    [InlineData(15, 95, 0)]
    [InlineData(2, 40, 240)]
    [InlineData(2, 40, -240)]
    public async Task A_new_leader_waits_for_a_silent_node_only_while_others_return_whatever_its_wall_clock_does(
        int gapSeconds, int lostAt, int stepSeconds)
    {
        var time = new SteppingClock();
        var api = new TestApi(time);
        for (var index = 0; index <= 5; index++)
        {
            api.Create(Node.Resource, JsonNode.Parse(
                $$"""{"metadata":{"name":"n{{index}}"},"status":{"conditions":[{{Ready}}]} }""")!.AsObject());
        }

        var informers = new InformerSet(api, time, NullLogger.Instance);
        var heartbeats = new HeartbeatTracker(
            new(api, informers, new EventRecorder(api, time, NullLogger.Instance), time,
                NullLogger.Instance),
            new() { RenewalsPerSecondMax = 0.1, GracePeriod = TimeSpan.FromSeconds(40) });
        informers.For(Pod.Resource);
        using var stop = new CancellationTokenSource();
        var running = informers.RunAsync(stop.Token);
        foreach (var informer in informers.All) await informer.WhenSynced(TestContext.Current.CancellationToken);

        for (var second = 1; second <= lostAt; second++)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            if (second == 20) time.Step(TimeSpan.FromSeconds(stepSeconds));
            var returned = Enumerable.Range(1, Math.Min(5, second / gapSeconds)).Select(index => $"n{index}");
            heartbeats.OnHeartbeat(new(time.GetUtcNow(), 0, [.. returned]));
            var plan = heartbeats.Sweep(new CacheWorld([.. informers.All], time.GetUtcNow()));
            Assert.Equal(second < lostAt ? [] : ["n0"],
                plan.Steps.OfType<PlanStep.Patch>().Select(patch => patch.Key.Name).Distinct());
        }

        await stop.CancelAsync();
        await running;
    }

    private static List<string> Describe(Plan plan) =>
    [
        $"again after {plan.ReconcileAfter}",
        .. plan.Steps.OfType<PlanStep.Patch>().Select(patch => $"{patch.Key.Name} {patch.Body.ToJsonString()}"),
    ];
}
