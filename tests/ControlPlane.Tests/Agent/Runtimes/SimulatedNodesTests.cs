using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Views;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Agent.Runtimes;

public sealed class SimulatedNodesTests
{
    private const int NodeCount = 200;
    private const int PodCount = 1000;

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task One_agent_simulates_two_hundred_nodes_and_a_thousand_pods()
    {
        await using var agent = new TestAgent(change: Simulate);
        await agent.Host.StartAsync(default);
        await agent.Host.WhenRegistered.OrTimeoutAsync();
        Assert.Equal(NodeCount, agent.Api.All(Node.Resource).Count);
        Assert.Equal(NodeCount, agent.Api.All(Lease.Resource).Count);
        var node = agent.Api.Find(Node.Resource, null, "sim-00007")!;
        Assert.Equal("4", (string?)node["status"]!["capacity"]!["cpu"]);
        Assert.Equal("sim-00007", (string?)node["metadata"]!["labels"]!["kubernetes.io/hostname"]);

        for (var i = 0; i < PodCount; i++)
        {
            var annotations = new JsonObject
            {
                ["controlplane.dev/run-seconds"] = "0.05",
                ["controlplane.dev/exit-code"] = i % 10 == 0 ? "3" : "0",
            };
            agent.Api.AddPod($"p{i}", Spec("Never"), node: $"sim-{i % NodeCount:d5}", annotations: annotations);
        }

        await TestAgent.UntilAsync(
            () => agent.Api.All<Pod>().Count(pod => pod.IsFinished) == PodCount,
            () => $"{agent.Api.All<Pod>().Count(pod => pod.IsFinished)} of {PodCount} ended");
        Assert.Equal(PodCount / 10, agent.Api.All<Pod>().Count(pod => pod.Status.Phase == "Failed"));
        Assert.Equal(3, (int)TestAgent.State((JsonObject)agent.Pod("p10")!["status"]!)["terminated"]!["exitCode"]!);
    }

    [Fact]
    public async Task A_service_runs_until_it_is_deleted_and_pods_on_other_nodes_are_ignored()
    {
        await using var agent = new TestAgent(change: Simulate);
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("ours", Spec("Always"), node: "sim-00001");
        agent.Api.AddPod("theirs", Spec("Never"), node: "elsewhere");
        await agent.UntilAsync("ours", "Running");
        agent.Api.DeletePod("ours", 30);
        await TestAgent.UntilAsync(() => agent.Pod("ours") is null, () => agent.Dump("ours"));
        Assert.Equal("Pending", (string?)agent.Pod("theirs")!["status"]!["phase"]);
    }

    [Fact]
    public async Task A_pod_created_with_a_nodeName_is_reported_as_scheduled()
    {
        await using var agent = new TestAgent(change: Simulate);
        await agent.Host.StartAsync(default);
        var spec = Spec("Always");
        spec["nodeName"] = "sim-00001";
        agent.Api.Create(Pod.Resource, new()
        {
            ["metadata"] = new JsonObject { ["name"] = "fixed", ["namespace"] = "default" },
            ["spec"] = spec,
        });
        await agent.UntilAsync("fixed", "Running");
        Assert.True(agent.Api.Find<Pod>("default", "fixed")!.Status.Conditions.IsTrue("PodScheduled"));
    }

    [Fact]
    public async Task A_deleted_pod_is_removed_despite_write_conflicts()
    {
        await using var agent = new TestAgent(change: Simulate);
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("web", Spec("Always"), node: "sim-00001");
        await agent.UntilAsync("web", "Running");
        var rejections = 2;
        agent.Api.Reject = (verb, key) => verb == "delete" && Interlocked.Decrement(ref rejections) >= 0
            ? ApiErrors.StaleConflict(key.Resource, key.Name)
            : null;
        agent.Api.DeletePod("web", 30);
        await TestAgent.UntilAsync(() => agent.Pod("web") is null, () => agent.Dump("web"));
        Assert.True(rejections < 0);
    }

    [Fact]
    public async Task A_pod_marked_not_ready_by_a_server_becomes_ready_again()
    {
        await using var agent = new TestAgent(change: Simulate);
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("web", Spec("Always"), node: "sim-00001");
        await agent.UntilAsync("web", "Running");
        var unready = """{"status":{"conditions":[{"type":"Ready","status":"False"}]}}"""u8.ToArray();
        await agent.Api.PatchAsync(
            new(Pod.Resource, "default", "web"), "status", PatchKind.StrategicMerge, unready, WriteQuery.Default,
            default);
        await agent.UntilAsync("web", status => TestAgent.Condition(status, "Ready") == "True", "ready again");
    }

    [Fact]
    public async Task A_new_agent_resumes_from_the_status_in_the_api()
    {
        var api = new TestApi();
        var first = new TestAgent(api, change: Simulate);
        await first.Host.StartAsync(default);
        api.AddPod("a", Spec("Never"), node: "sim-00001",
            annotations: new() { ["controlplane.dev/run-seconds"] = "1" });
        await first.UntilAsync("a", "Running");
        await first.Host.StopAsync(killPods: false, default);
        await using var second = new TestAgent(api, first.Data, Simulate);
        await second.Host.StartAsync(default);
        var status = await second.UntilAsync("a", "Succeeded");
        Assert.Equal(0, (int)status["containerStatuses"]![0]!["restartCount"]!);
    }

    [Theory]
    [InlineData("cpu=4,memory=1Gi", "cpu=4 ephemeral-storage=1Ti memory=1Gi pods=110")]
    [InlineData("nvidia.com/gpu=8", "cpu=32 ephemeral-storage=1Ti memory=128Gi nvidia.com/gpu=8 pods=110")]
    public void Capacity_is_read_from_one_line(string text, string expected) =>
        Assert.Equal(
            expected, string.Join(' ', NodeCapacity.Parse(text).Resources.Select(pair => $"{pair.Key}={pair.Value}")));

    [Theory]
    [InlineData("cpu")]
    [InlineData("cpu=many")]
    public void An_invalid_capacity_error_shows_the_expected_form(string text) =>
        Assert.Contains("such as", Assert.Throws<FormatException>(() => NodeCapacity.Parse(text)).Message);

    private static AgentOptions Simulate(AgentOptions options) => options with
    {
        Runtime = AgentRuntime.Simulated,
        NodeName = "sim",
        SimulatedNodes = NodeCount,
        SimulatedCapacity = NodeCapacity.Parse("cpu=4,memory=8Gi"),
    };

    private static JsonObject Spec(string restartPolicy) => new()
    {
        ["restartPolicy"] = restartPolicy,
        ["containers"] = new JsonArray(new JsonObject { ["name"] = "main", ["image"] = "any" }),
    };
}
