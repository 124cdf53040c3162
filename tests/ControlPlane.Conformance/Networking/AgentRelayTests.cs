using System.Globalization;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using ControlPlane.Agent;
using ControlPlane.Api.Wire;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Networking;

/// <summary>Agents have one stream each, to one of three real servers.</summary>
public sealed class AgentRelayTests : IAsyncDisposable
{
    private const string Streams = "controlplane_agent_streams", Nodes = "controlplane_connected_nodes";

    private readonly Scratch _scratch = new();
    private readonly List<AgentHost> _agents = [];
    private readonly List<ApiConnection> _connections = [];
    private readonly CancellationTokenSource _timeout = TestTimeout.CreateSource();
    private ServerGroup _group = null!;

    [SlowFact]
    public async Task Agents_that_join_through_one_server_spread_and_every_server_reaches_them_after_each_loss()
    {
        await StartAsync(onEtcd: false, agentCount: 14);
        await Eventually.BecomesAsync(() => MetricAsync(Streams), all => all.Max() < 14);
        await UntilRelayedAsync();
        foreach (var lost in (int[][])[[0], [0, 1, 2]])
        {
            await Task.WhenAll(lost.Select(_group.KillAsync));
            foreach (var index in lost) _group.Start(index);
            foreach (var index in lost) await _group.Server(index).WaitForLineAsync("Ready: ");
            await UntilRelayedAsync();
        }
    }

    [SlowFact]
    public async Task On_etcd_a_follower_relays_heartbeats_pings_and_logs()
    {
        // With this many nodes, the leader accepts heartbeats.
        await StartAsync(onEtcd: true, agentCount: 1, nodeCount: 120);
        var leader = await _group.LeaderAsync();
        using var cluster = new JsonCluster(_group.KubeConfig(leader));
        const string pods = "/api/v1/namespaces/default/pods";
        await cluster.CreateAsync(
            pods, "{metadata: {name: p}, spec: {containers: [{name: c, image: none.invalid/i}]}}");
        var node = (await cluster.UntilAsync($"{pods}/p", pod => pod.Text("status", "phase") == "Running"))
            .Text("spec", "nodeName");
        var follower = Connect((leader + 1) % 3).Affinity!;
        using var socket = (await follower.OpenSocketAsync(AgentStream.Path, default)).Socket;
        var stream = new MessageSocket(socket, 1 << 16);
        await SendAsync(new() { Hello = new([node]) { HasPing = true, IsOnlyStream = true } });
        await NextAsync(message => message.Ping is true);
        await SendAsync(new() { Beat = new(DateTimeOffset.UnixEpoch, 7, [node, "unknown"]) });
        var ack = (await NextAsync(message => message.Heard is not null)).Heard!;
        Assert.Equal((7, 1), (ack.First, Assert.Single(ack.Refused)));

        var api = _connections[leader];
        var rejected = api.FetchAsync(HttpMethod.Get, $"{pods}/p/log");
        await SendAsync(new() { End = new(await NextLogAsync(), new AgentRefusal(400, "BadRequest", "no such run")) });
        Assert.Equal("no such run", (await Assert.ThrowsAsync<ApiException>(() => rejected)).Message);

        var following = api.SendAsync(HttpMethod.Get, $"{pods}/p/log?follow=true");
        var id = await NextLogAsync();
        await stream.SendAsync(
            (byte[])[(byte)id, 0, 0, 0, .. "line\n"u8], WebSocketMessageType.Binary, default, default);
        using (var reader = new StreamReader(await (await following).Content.ReadAsStreamAsync()))
        {
            Assert.Equal("line", await reader.ReadLineAsync(_timeout.Token));
        }

        await NextAsync(message => message.Close?.Id == id);

        async Task<int> NextLogAsync() => (await NextAsync(message => message.OpenLog is not null)).OpenLog!.Id;

        Task SendAsync(AgentStreamMessage message) => stream.SendAsync(
            JsonSerializer.SerializeToUtf8Bytes(message, AgentStreamJson.Default.AgentStreamMessage),
            WebSocketMessageType.Text, default, default);

        async Task<AgentStreamMessage> NextAsync(Func<AgentStreamMessage, bool> isWanted)
        {
            while (true)
            {
                var (_, bytes) = (await stream.ReceiveAsync(_timeout.Token))!.Value;
                var message = JsonSerializer.Deserialize(bytes.Span, AgentStreamJson.Default.AgentStreamMessage)!;
                if (isWanted(message)) return message;
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var agent in _agents) await agent.DisposeAsync();
        foreach (var connection in _connections) connection.Dispose();
        if (_group is not null) await _group.DisposeAsync();
        _timeout.Dispose();
        _scratch.Dispose();
    }

    private ApiConnection Connect(int server)
    {
        _connections.Add(ApiConnection.ForAgent(KubeConfig.Load(_group.KubeConfig(server)).Resolve()));
        return _connections[^1];
    }

    private async Task StartAsync(bool onEtcd, int agentCount, int nodeCount = 1)
    {
        _group = await ServerGroup.StartAsync(_scratch, 3, onEtcd, "--node-monitor-grace-period", "8s");
        for (var server = 0; server < 3; server++) Connect(server);
        for (var number = 0; number < agentCount; number++)
        {
            var connection = Connect(0);
            _agents.Add(new(new AgentOptions()
            {
                Client = new HttpResourceClient(connection),
                DataDirectory = _scratch[$"a{number}"],
                NodeName = $"a{number}",
                Runtime = AgentRuntime.Simulated,
                SimulatedNodes = nodeCount,
                OnServersKnown = servers => connection.LearnServers(servers),
                ConnectStreamAsync = (address, token) =>
                    ApiSockets.ConnectAsync(connection.Config, address, TestTimeout.Value, _ => { }, token),
            }));
            await _agents[^1].StartAsync(default);
        }

        await UntilRelayedAsync();
    }

    private async Task UntilRelayedAsync()
    {
        var nodeCount = _agents.Sum(agent => agent.NodeNames.Count);
        await Eventually.BecomesAsync(
            async () => ((await MetricAsync(Nodes)).Min(), (await MetricAsync(Streams)).Sum()),
            counts => counts == (nodeCount, _agents.Count));
        for (var server = 0; server < 3; server++)
        {
            using var cluster = new JsonCluster(_group.KubeConfig(server));
            await cluster.UntilAsync("/apis/metrics.k8s.io/v1beta1/nodes", all => all.Count("items") == nodeCount);
        }
    }

    private Task<int[]> MetricAsync(string name) => Task.WhenAll(_connections.Take(3).Select(async api => int.Parse(
        Regex.Match(Encoding.UTF8.GetString(await api.FetchAsync(HttpMethod.Get, "/metrics")), $@"\n{name} (\d+)")
            .Groups[1].Value, CultureInfo.InvariantCulture)));
}
