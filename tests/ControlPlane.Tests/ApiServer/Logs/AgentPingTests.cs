using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.Tests.Agent;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Logs;

public sealed class AgentPingTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public void A_relayed_agent_is_silent_only_if_its_server_confirms_that_or_it_does_not_leave_a_lost_one()
    {
        var time = new FakeTimeProvider();
        var connections = new AgentConnections(time, TimeSpan.FromSeconds(40));
        var first = Connect();
        connections.Ping(null);
        first.OnResult(PingResult.Pending);
        Assert.Equal(["n"], connections.SilentNodes());

        // Its server is paused.
        connections.Ping(null);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Empty(connections.SilentNodes());

        // The agent moves, and the first server resumes.
        var second = Connect();
        first.OnResult(PingResult.Pending);
        Assert.Same(second, connections.Find("n"));
        Assert.Empty(connections.SilentNodes());
        connections.Remove(first, isDisconnected: true);
        connections.Remove(second, isDisconnected: false);
        Assert.Empty(connections.SilentNodes());

        // It does not move from the lost server.
        time.Advance(TimeSpan.FromSeconds(11));
        Assert.Equal(["n"], connections.SilentNodes());

        connections.Remove(Connect(), isDisconnected: true);
        Assert.Equal(PingResult.Disconnected, connections.ResultOf("n"));

        RelayedAgent Connect()
        {
            RelayedAgent agent = new(1, new RelayLink(null!, time), null!, time,
                default)
            { ConnectedAt = time.GetTimestamp() };
            connections.Register(agent, ["n"]);
            return agent;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_agent_that_does_not_leave_its_silent_server_is_silent_too(bool hasLinkTimedOut)
    {
        var time = new FakeTimeProvider();
        var connections = new AgentConnections(time, TimeSpan.FromSeconds(40));
        RelayedAgent[] stalled = [Connect("lost"), Connect("moved")];
        stalled[0].OnResult(PingResult.Responded);
        connections.Ping(null);
        Assert.Equal(PingResult.Unknown, connections.ResultOf("lost"));
        time.Advance(TimeSpan.FromSeconds(9));
        foreach (var agent in hasLinkTimedOut ? stalled : []) connections.Remove(agent, isDisconnected: false);
        Assert.Empty(connections.SilentNodes());

        Connect("moved");
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal(["lost"], connections.SilentNodes());
        Assert.Equal(PingResult.Pending, connections.ResultOf("lost"));
        Connect("lost");
        Assert.Empty(connections.SilentNodes());

        RelayedAgent Connect(string node)
        {
            RelayedAgent agent = new(1, new RelayLink(null!, time), null!, time,
                default)
            { ConnectedAt = time.GetTimestamp() };
            connections.Register(agent, [node]);
            return agent;
        }
    }

    [Fact]
    public async Task A_node_is_not_silent_after_its_agent_is_rolled_back_to_a_release_without_pings()
    {
        const string node = "sim-00001";
        var pings = server.Host.Pings;
        await using (var agent = await FakeAgent.ConnectAsync(server, node, hasPing: true))
        {
            await UntilAsync(PingResult.Responded);
            pings.Ping(null);
            Assert.True((await agent.NextAsync()).Ping);
            Assert.Equal([node], pings.SilentNodes());
        }

        await UntilAsync(PingResult.Disconnected);
        await using var older = await FakeAgent.ConnectAsync(server, node);
        await UntilAsync(PingResult.Unknown);
        Assert.Empty(pings.SilentNodes());

        Task UntilAsync(PingResult wanted) =>
            TestAgent.UntilAsync(() => pings.ResultOf(node) == wanted, wanted.ToString);
    }
}
