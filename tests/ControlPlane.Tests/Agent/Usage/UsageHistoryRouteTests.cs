using System.Net.WebSockets;
using ControlPlane.Agent;
using ControlPlane.Api.Wire;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.Agent.Usage;

/// <summary>Reads the history of a real agent through a real server.</summary>
public sealed class UsageHistoryRouteTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_team_reads_only_its_own_namespace()
    {
        var own = await server.NewNamespaceAsync();
        await server.GrantAsync("ann", own, "apiGroups: [metrics.k8s.io], resources: [pods, nodes], verbs: [list]");
        using var ann = server.As("ann");
        (string Query, int Code)[] cases =
        [
            ($"namespace={own}", 200), ("namespace=default", 403), ("namespace=", 403), ("", 403),
            ($"namespace={own}&ofNodes=true", 403), ($"namespace={own}&stepSeconds=-1", 400),
            ($"namespace={own}&sinceSeconds=x", 400), ($"namespace={own}&pod={new string('x', 254)}", 400),
        ];
        foreach (var (query, code) in cases)
        {
            Assert.Equal((query, code), (query, await ann.CodeAsync("GET", $"{UsageHistoryReport.Path}?{query}")));
        }
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task The_history_of_a_deleted_pod_survives_a_restart_of_the_agent()
    {
        var space = await server.NewNamespaceAsync();
        var data = TestAgent.NewDirectory();
        await File.WriteAllTextAsync(Path.Combine(data, "usage-history"), "torn by a power loss");
        await using var first = await StartAgentAsync(data);
        var pods = $"/api/v1/namespaces/{space}/pods";
        Assert.Equal(201, (await server.SendAsync("POST", pods, """
            {"metadata":{"name":"p","labels":{"pod-template-hash":"abc"},"ownerReferences":[
            {"apiVersion":"apps/v1","kind":"ReplicaSet","name":"web-abc","uid":"u","controller":true}]},
            "spec":{"nodeName":"n1","automountServiceAccountToken":false,"containers":[{"name":"c","image":"unused",
            "command":["perl","-e","$m = 'x'; $m x= 40 << 20; alarm 60; 1 while 1"]}]}}
            """)).Code);
        await UntilRecordedAsync();
        await server.SendAsync("DELETE", $"{pods}/p");
        await TestAgent.UntilAsync(() => first.PodCount == 0, () => "the pod is removed");
        await first.DisposeAsync();
        Assert.Equal(["n1"], (await server.Host.UsageHistory.ReadAsync(new(), default)).MissingNodes);

        await using var second = await StartAgentAsync(data);
        await UntilRecordedAsync();
        var (_, report) = await server.SendAsync("GET", $"{UsageHistoryReport.Path}?namespace={space}");
        Assert.Equal("Deployment/web", Assert.Single(report.Items("series")).Text("workload"));
        Assert.Empty((await server.Host.UsageHistory.ReadAsync(new() { Namespace = "default" }, default)).Series);
        var hosts = await server.Host.UsageHistory.ReadAsync(new() { OfNodes = true }, default);
        Assert.Null(Assert.Single(hosts.Series).Pod);

        Task UntilRecordedAsync() => Eventually.UntilAsync(
            async () => (await server.Host.UsageHistory.ReadAsync(new(), default)).Series is [var series]
                && series.Samples.Any(
                    one => one is { CpuMilli: > 0 and < 1200, MemoryBytes: > 40 << 20 and < 60 << 20 }),
            () => "the pod's usage is recorded");
    }

    private async Task<AgentHost> StartAgentAsync(string data)
    {
        var agent = new AgentHost(new()
        {
            Client = server.Host.Client,
            DataDirectory = data,
            NodeName = "n1",
            UsageInterval = TimeSpan.FromSeconds(1),
            Servers = [server.Address],
            ConnectStreamAsync = async (_, cancellationToken) =>
            {
                var socket = new ClientWebSocket();
                socket.Options.SetRequestHeader("Authorization", $"Bearer {ServerFixture.NodeToken}");
                await socket.ConnectAsync(new($"ws://{server.Address.Authority}{AgentStream.Path}"), cancellationToken);
                return socket;
            },
        });
        await agent.StartAsync(default);
        return agent;
    }
}
