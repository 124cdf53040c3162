using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.IngressProxy;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class NodeHealthTests
{
    /// <param name="peers">For each other ingress node: responds, silent, or known to be down.</param>
    [Theory]
    [InlineData("", 200)]
    [InlineData("s", 200)]
    [InlineData("sr", 200)]
    [InlineData("sd", 200)]
    [InlineData("ss", 503)]
    public async Task A_node_is_unhealthy_only_if_it_reaches_none_of_several_ready_peers(string peers, int status)
    {
        var probeCount = 0;
        var health = new NodeHealth((_, peer) =>
        {
            probeCount++;
            return Task.FromResult(peers[peer.GetAddressBytes()[2]] == 'r');
        }, new FakeTimeProvider());
        var own = NodeOf(99, isReady: true);
        health.SetNodes(own, [own, .. peers.Select((state, index) => NodeOf(index, state != 'd'))]);
        Assert.Equal(status, (await health.CheckAsync()).Status);

        probeCount = 0;
        Assert.Equal(status, (await health.CheckAsync()).Status);
        Assert.Equal(0, probeCount);
    }

    [Fact]
    public async Task A_node_that_shuts_down_is_unhealthy()
    {
        var health = new NodeHealth(new FakeTimeProvider());
        health.SetNodes(NodeOf(0, isReady: false, Node.ShutdownReason), []);
        Assert.Equal(503, (await health.CheckAsync()).Status);
    }

    private static Node NodeOf(int index, bool isReady, string? reason = null) => new()
    {
        Metadata = new() { Name = $"n{index}" },
        Spec = new() { PodCIDR = $"10.244.{index}.0/24" },
        Status = new() { Conditions = [new() { Type = "Ready", Status = $"{isReady}", Reason = reason }] },
    };
}
