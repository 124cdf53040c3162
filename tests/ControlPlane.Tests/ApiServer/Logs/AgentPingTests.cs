using ControlPlane.Api.Wire;
using ControlPlane.Tests.Agent;

namespace ControlPlane.Tests.ApiServer.Logs;

public sealed class AgentPingTests(ServerFixture server) : IClassFixture<ServerFixture>
{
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
