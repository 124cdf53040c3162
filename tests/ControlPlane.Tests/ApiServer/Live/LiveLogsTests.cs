using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Live;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Logs;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Tests.ApiServer.Live;

/// <summary>The hub's workload logs and scheduling stream, with a fake agent and scheduler.</summary>
public sealed class LiveLogsTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task The_log_of_a_workload_has_all_its_pods_and_those_that_come_later()
    {
        var @namespace = await server.NewNamespaceAsync();
        // A ConfigMap owns another that owns the pods; the owners' kinds do not matter.
        var top = Owner("top", (string)(await server.CreateConfigMapAsync(@namespace, "top"))["metadata"]!["uid"]!);
        var middle = await server.CreateConfigMapAsync(@namespace, "middle", $",\"ownerReferences\":[{top}]");
        var owner = Owner("middle", (string)middle["metadata"]!["uid"]!);
        await FakeAgent.RunPodAsync(server, @namespace, "first", "sim-00009", owner);
        await FakeAgent.RunPodAsync(server, @namespace, "stranger", "sim-00009");
        await using var agent = await FakeAgent.ConnectAsync(server, "sim-00009");
        await using var connection = await ConnectAsync();
        var lines = await connection.StreamAsChannelAsync<LiveLogLine>("Logs", new LiveLogRequest
        {
            Kind = "ConfigMap",
            Namespace = @namespace,
            Name = "top",
            TailLines = 5,
        });

        var first = await agent.NextRequestAsync();
        Assert.Equal(("first", 5L, true), (first.Pod, first.TailLines, first.Follow));
        await agent.SendAsync(first.Id, "one\ntwo\n");
        Assert.Equal(new("first", "main", "one"), await NextAsync());
        Assert.Equal(new("first", "main", "two"), await NextAsync());

        await FakeAgent.RunPodAsync(server, @namespace, "second", "sim-00009", owner);
        var second = await agent.NextRequestAsync();
        Assert.Equal("second", second.Pod);
        await agent.SendAsync(second.Id, "three\n");
        Assert.Equal(new("second", "main", "three"), await NextAsync());

        async Task<LiveLogLine> NextAsync() => await lines.ReadAsync().AsTask().OrTimeoutAsync();
    }

    [Fact]
    public async Task A_log_of_nothing_is_rejected()
    {
        await using var connection = await ConnectAsync();
        await RejectedAsync(new(), "name is missing");
        await RejectedAsync(new() { Kind = "Deployment", Name = "none" }, "deployments.apps \"none\" not found");
        await RejectedAsync(new() { Kind = "Pod", Name = "a", TailLines = -1 }, "tailLines is -1");

        async Task RejectedAsync(LiveLogRequest request, string message)
        {
            await using var lines = connection.StreamAsync<LiveLogLine>("Logs", request).GetAsyncEnumerator();
            var rejection = await Assert.ThrowsAsync<HubException>(() => lines.MoveNextAsync().AsTask());
            Assert.Contains(message, rejection.Message);
        }
    }

    [Fact]
    public async Task Any_server_streams_scheduling_decisions()
    {
        var @namespace = await server.NewNamespaceAsync();
        await PodAsync("a");
        await ExplainAsync("a", "no room");
        await using var connection = await ConnectAsync();
        var request = new SchedulingRequest { Namespace = @namespace };
        await using var events = connection.StreamAsync<SchedulingEvent>("Scheduling", request).GetAsyncEnumerator();
        var start = await NextAsync(events);
        Assert.Equal([new WaitingPod(@namespace, "a", "no room")], start.Waiting);

        await PodAsync("b");
        await ExplainAsync("b", "no disk");
        Assert.Equal([new WaitingPod(@namespace, "b", "no disk")], (await NextAsync(events)).Waiting);
        await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods/a/binding",
            """{"metadata":{"name":"a"},"target":{"kind":"Node","name":"n1"}}""");
        Assert.Equal([new PlacedPod(@namespace, "a", "n1")], (await NextAsync(events)).Placed);

        // Another stream resumes from this one's first revision.
        await using var again = connection.StreamAsync<SchedulingEvent>(
            "Scheduling", request with { ResourceVersion = start.ResourceVersion }).GetAsyncEnumerator();
        var both = await NextAsync(again);
        Assert.Equal(("a", "b"), (both.Placed.Single().Name, both.Waiting.Single().Name));

        async Task PodAsync(string name) => await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods",
            $$$"""{"metadata":{"name":"{{{name}}}"},"spec":{"containers":[{"name":"main","image":"i"}]}}""");

        async Task ExplainAsync(string name, string reason)
        {
            var condition = new JsonObject
            {
                ["type"] = "PodScheduled",
                ["status"] = "False",
                ["reason"] = "Unschedulable",
                ["message"] = reason,
            };
            var status = new JsonObject { ["status"] = new JsonObject { ["conditions"] = new JsonArray(condition) } };
            var (code, response) = await server.SendAsync(
                "PATCH", $"/api/v1/namespaces/{@namespace}/pods/{name}/status",
                status.ToJsonString(), "application/merge-patch+json");
            Assert.True(code == 200, response?.ToJsonString());
        }
    }

    private static string Owner(string name, string uid) =>
        $$"""{"apiVersion":"v1","kind":"ConfigMap","name":"{{name}}","uid":"{{uid}}"}""";

    private static async Task<SchedulingEvent> NextAsync(IAsyncEnumerator<SchedulingEvent> events)
    {
        Assert.True(await events.MoveNextAsync().AsTask().OrTimeoutAsync());
        return events.Current;
    }

    private async Task<HubConnection> ConnectAsync()
    {
        var connection = new HubConnectionBuilder().WithUrl(new Uri(server.Address, LiveHub.Path),
            options => options.AccessTokenProvider = () => Task.FromResult<string?>(ServerFixture.AdminToken)).Build();
        await connection.StartAsync().OrTimeoutAsync();
        return connection;
    }
}
