using ControlPlane.Api.Wire;

namespace ControlPlane.Tests.ApiServer.Logs;

/// <summary>Pod logs over an agent stream, with a fake agent.</summary>
public sealed class LogTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_log_flows_from_the_agent_of_the_pods_node()
    {
        var @namespace = await RunningPodAsync("sim-00001");
        await using var agent = await FakeAgent.ConnectAsync(server, "sim-00001");
        var reading = server.Admin.GetStringAsync(
            $"/api/v1/namespaces/{@namespace}/pods/p/log?tailLines=5&timestamps=true&container=main");
        var asked = await agent.NextRequestAsync();
        Assert.Equal(
            (@namespace, "p", "main", "sim-00001", 5L, true, false),
            (
                asked.Namespace, asked.Pod, asked.Container, asked.NodeName, asked.TailLines, asked.Timestamps,
                asked.Follow));
        await agent.SendAsync(asked.Id, "one\n");
        await agent.SendAsync(asked.Id, "two\n");
        await agent.EndAsync(asked.Id, null);
        Assert.Equal("one\ntwo\n", await reading);
    }

    [Fact]
    public async Task A_followed_log_arrives_as_it_is_written_and_its_agent_stops_when_the_reader_disconnects()
    {
        var @namespace = await RunningPodAsync("sim-00002");
        await using var agent = await FakeAgent.ConnectAsync(server, "sim-00002");
        using var request = new HttpRequestMessage(
            HttpMethod.Get, $"/api/v1/namespaces/{@namespace}/pods/p/log?follow=true");
        var opening = server.Admin.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        var asked = await agent.NextRequestAsync();
        Assert.True(asked.Follow);
        await agent.SendAsync(asked.Id, "first\n");
        using (var response = await opening)
        using (var reader = new StreamReader(await response.Content.ReadAsStreamAsync()))
        {
            Assert.Equal("first", await reader.ReadLineAsync());
            await agent.SendAsync(asked.Id, "second\n");
            Assert.Equal("second", await reader.ReadLineAsync());
        }

        var close = await agent.NextAsync();
        Assert.Equal(asked.Id, close.Close!.Id);
    }

    [Fact]
    public async Task The_window_of_a_log_is_updated_each_time_half_of_it_is_read()
    {
        var @namespace = await RunningPodAsync("sim-00001");
        await using var agent = await FakeAgent.ConnectAsync(server, "sim-00001");
        var reading = server.Admin.GetStringAsync($"/api/v1/namespaces/{@namespace}/pods/p/log");
        var request = await agent.NextAsync();
        var id = request.OpenLog!.Id;
        var half = request.Window!.Value / 2;
        for (var count = 1; count <= 3 * half; count++)
        {
            await agent.SendAsync(id, "x");
            if (count % half == 0) Assert.Equal(id, (await agent.NextAsync()).WindowUpdate?.Id);
        }

        await agent.EndAsync(id, null);
        Assert.Equal(3 * half, (await reading).Length);
    }

    [Fact]
    public async Task An_error_from_the_agent_is_returned_to_the_client()
    {
        var @namespace = await RunningPodAsync("sim-00003");
        await using var agent = await FakeAgent.ConnectAsync(server, "sim-00003");
        var reading = server.SendAsync("GET", $"/api/v1/namespaces/{@namespace}/pods/p/log");
        var asked = await agent.NextRequestAsync();
        await agent.EndAsync(asked.Id, new AgentRefusal(404, "NotFound", "the log was rotated away"));
        var (code, response) = await reading;
        Assert.Equal(404, code);
        Assert.Equal("the log was rotated away", response!["message"]!.ToString());
    }

    [Fact]
    public async Task An_agent_cannot_register_a_node_that_its_certificate_does_not_cover()
    {
        var agent = await FakeAgent.ConnectAsync(server, "victim");
        Assert.Equal(
            "this agent may not act for node victim: its certificate is for sim-*", await agent.WhenClosedAsync());
        var @namespace = await RunningPodAsync("victim");
        Assert.Equal(503, (await server.SendAsync("GET", $"/api/v1/namespaces/{@namespace}/pods/p/log")).Code);
    }

    [Fact]
    public async Task Without_its_agent_a_log_is_rejected_after_a_moment()
    {
        var @namespace = await RunningPodAsync("nowhere");
        var (code, response) = await server.SendAsync("GET", $"/api/v1/namespaces/{@namespace}/pods/p/log");
        Assert.Equal(503, code);
        Assert.Contains("the agent of node \"nowhere\" is not connected",
            response!["message"]!.ToString());
    }

    [Fact]
    public async Task A_container_without_a_log_gets_the_Kubernetes_error()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods",
            """{"metadata":{"name":"p"},"spec":{"containers":[{"name":"a","image":"i"},{"name":"b","image":"i"}]}}""");
        await RejectedAsync("", "a container name must be specified for pod p, choose one of: [a b]");
        await RejectedAsync("?container=c", "container c is not valid for pod p");
        using var unscheduled = await server.Admin.GetAsync(
            $"/api/v1/namespaces/{@namespace}/pods/p/log?container=a", TestContext.Current.CancellationToken);
        Assert.Equal(204, (int)unscheduled.StatusCode);
        await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods/p/binding",
            """{"metadata":{"name":"p"},"target":{"kind":"Node","name":"n1"}}""");
        await RejectedAsync("?container=a", "container \"a\" in pod \"p\" is waiting to start: ContainerCreating",
            cause: "ContainerWaiting");
        await RejectedAsync("?container=a&previous=true", "previous terminated container \"a\" in pod \"p\" not found");

        async Task RejectedAsync(string query, string message, string? cause = null)
        {
            var (code, response) = await server.SendAsync("GET", $"/api/v1/namespaces/{@namespace}/pods/p/log{query}");
            Assert.Equal(400, code);
            Assert.Equal(message, response!["message"]!.ToString());
            Assert.Equal(cause, response["details"]?["causes"]?[0]?["reason"]?.ToString());
        }
    }

    private async Task<string> RunningPodAsync(string node)
    {
        var @namespace = await server.NewNamespaceAsync();
        await FakeAgent.RunPodAsync(server, @namespace, "p", node);
        return @namespace;
    }
}
