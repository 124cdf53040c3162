using System.Net.WebSockets;
using ControlPlane.Agent;
using ControlPlane.Api.Wire;
using Microsoft.Extensions.Time.Testing;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Streams;

public sealed class StreamTests
{
    [Fact]
    public async Task A_log_since_3000_years_is_the_whole_log()
    {
        using var streams = new FakeStreams();
        await using var agent = new TestAgent(change: streams.Attach);
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("echo first"));
        await agent.UntilAsync("a", "Succeeded");
        using var stream = await streams.NextAsync();
        Assert.Equal(["n1"], (await FakeStreams.ReceiveAsync(stream)).Message!.Hello!.Nodes);
        var (text, rejection) = await FakeStreams.ReadLogAsync(stream,
            Request(agent, "a") with { SinceSeconds = 100_000_000_000 });
        Assert.Null(rejection);
        Assert.Equal("first\n", text);
    }

    [Fact]
    public async Task A_log_that_has_used_its_window_waits_for_an_update_and_blocks_no_other()
    {
        using var streams = new FakeStreams();
        await using var agent = new TestAgent(change: streams.Attach);
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("a", Sh("seq 50000"));
        await agent.UntilAsync("a", "Succeeded");
        using var stream = await streams.NextAsync();
        Assert.NotNull((await FakeStreams.ReceiveAsync(stream)).Message!.Hello);
        await FakeStreams.SendAsync(stream, new() { OpenLog = Request(agent, "a"), Window = 2 });
        Assert.Null((await FakeStreams.ReceiveAsync(stream)).Message);
        for (var id = 2; id < 4; id++)
        {
            Assert.Null((await FakeStreams.ReceiveAsync(stream)).Message);
            var other = await FakeStreams.ReadLogAsync(stream, Request(agent, "a") with { Id = id, TailLines = 1 });
            Assert.Equal("50000\n", other.Text);
            await FakeStreams.SendAsync(stream, new() { WindowUpdate = new(1) });
        }
    }

    [Theory]
    [InlineData(null, "server.invalid:1")]
    [InlineData("https://backend.invalid:2/", "backend.invalid:2")]
    public async Task A_session_bypasses_a_load_balancer_if_the_server_announces_its_URL(string? url, string dialed)
    {
        using var streams = new FakeStreams();
        await using var agent = new TestAgent(change: streams.Attach);
        await agent.Host.StartAsync(default);
        using var stream = await streams.NextAsync();
        await FakeStreams.SendAsync(stream, new() { Settings = new(40) { Url = url } });
        await FakeStreams.SendAsync(stream, new() { DialSession = "k" });
        using var session = await streams.NextAsync();
        Assert.Equal((dialed, PodSession.Path), (streams.LastAddress!.Authority, streams.LastAddress.AbsolutePath));
    }

    [Fact]
    public async Task A_long_node_list_is_split_into_messages_within_the_server_limit()
    {
        const int NodeCount = 10_000;
        using var streams = new FakeStreams();
        await using var agent = new TestAgent(change: options => streams.Attach(options) with
        {
            Runtime = AgentRuntime.Simulated,
            // With its index suffix, a name has 63 characters, the most that a server accepts.
            NodeName = new string('n', 57),
            SimulatedNodes = NodeCount,
        });
        await agent.Host.StartAsync(default);
        using var stream = await streams.NextAsync();
        var named = new HashSet<string>();
        while (named.Count < NodeCount)
        {
            var (message, bytes) = await FakeStreams.ReceiveAsync(stream);
            Assert.InRange(bytes.Length, 1, 1 << 20);
            Assert.Equal(named.Count > 0, message!.Hello!.IsMore);
            named.UnionWith(message.Hello.Nodes);
        }
    }

    [Fact]
    public async Task An_agent_sends_a_heartbeat_as_soon_as_its_last_node_is_registered()
    {
        using var streams = new FakeStreams();
        await using var agent = new TestAgent(
            change: options => streams.Attach(options) with { Runtime = AgentRuntime.Simulated, SimulatedNodes = 2 });
        var late = agent.Host.NodeNames.First();
        agent.Api.Reject = (_, key) => key.Name == late ? ApiErrors.Forbidden(key.Resource, key.Name, "not yet") : null;
        await agent.Host.StartAsync(default);
        using var stream = await streams.NextAsync();
        Assert.NotNull((await FakeStreams.ReceiveAsync(stream)).Message!.Hello);
        // Long enough that no periodic heartbeat is sent.
        await FakeStreams.SendAsync(stream, new() { Settings = new(NodeGraceSeconds: 100_000) });
        Assert.NotNull((await FakeStreams.ReceiveAsync(stream)).Message!.Beat);

        agent.Api.Reject = (_, _) => null;

        Assert.Contains(late, (await FakeStreams.ReceiveAsync(stream)).Message!.Beat!.Nodes);
        Assert.True(agent.Host.WhenRegistered.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_stream_that_the_server_closes_immediately_reconnects_with_backoff()
    {
        var time = new FakeTimeProvider();
        using var streams = new FakeStreams();
        await using var agent = new TestAgent(change: options => streams.Attach(options) with { Time = time });
        await agent.Host.StartAsync(default);
        var pauses = new List<TimeSpan>();
        for (var closedAt = time.GetUtcNow(); pauses.Count < 8; closedAt = time.GetUtcNow())
        {
            var next = streams.NextAsync();
            await UntilAsync(
                () =>
                {
                    if (!next.IsCompleted) time.Advance(TimeSpan.FromMilliseconds(100));
                    return next.IsCompleted;
                },
                () => "no further stream");
            pauses.Add(time.GetUtcNow() - closedAt);
            using var stream = await next;
            await stream.CloseOutputAsync(WebSocketCloseStatus.PolicyViolation, "not today", CancellationToken.None);
        }

        Assert.True(pauses[^1] > TimeSpan.FromSeconds(5), string.Join(", ", pauses));
    }

    private static LogRequest Request(TestAgent agent, string pod) => new()
    {
        Id = 1,
        Namespace = "default",
        Pod = pod,
        PodUid = (string)agent.Pod(pod)!["metadata"]!["uid"]!,
        NodeName = "n1",
        Container = "main",
    };
}
