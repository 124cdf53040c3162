using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Networking.Tunnel;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class NodeTunnelTests
{
    [Theory]
    [InlineData("AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", true)]
    [InlineData("AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\nAllowedIPs=0.0.0.0/0", false)]
    [InlineData("AQAAAAAAAAAAAAAAAAAA\nAAAAAAAAAAAAAAAAAAAAAAA=", false)]
    [InlineData("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", false)]
    [InlineData("AQAA", false)]
    [InlineData("", false)]
    public void Only_a_canonical_key_reaches_the_configuration_of_WireGuard(string key, bool isValid)
    {
        var annotations = ImmutableDictionary<string, string>.Empty.Add(PodEncryption.KeyAnnotation, key);
        var node = new Node { Metadata = new() { Annotations = annotations } };
        Assert.Equal(isValid ? key : null, WireGuardLink.KeyOf(node));
    }

    [Fact]
    public void A_node_cannot_hijack_the_traffic_of_others()
    {
        string[] ranges = ["10.244.1.0/24", "10.244.1.0/24", "10.244.1.0/25", "192.168.0.0/24", "10.244.9.0/24"];
        var nodes = ranges.Select((range, age) => new Node
        {
            Metadata = new() { CreationTimestamp = DateTimeOffset.FromUnixTimeSeconds(100 - age) },
            Spec = new() { PodCIDR = range },
            Status = new() { Addresses = [new("InternalIP", $"10.0.0.{age}")] },
        });
        var peers = NodeTunnel.PeersOf(
            nodes, IPAddress.Parse("10.0.0.9"), IPNetwork.Parse("10.244.9.0/24"), ClusterRanges.Default);
        Assert.Equal("[10.244.1.0/24, 10.0.0.1]", string.Concat(peers));
        Assert.Equal(2, NodeTunnel.PeersOf(nodes, IPAddress.Parse("10.0.0.9"), IPNetwork.Parse("10.244.9.0/24"),
            ClusterRanges.Default.With("10.244.0.0/16,192.168.0.0/20", null, null)).Count);
    }
}
