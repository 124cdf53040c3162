using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Services;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using static ControlPlane.Tests.Agent.Networking.GuardedNode;

namespace ControlPlane.Tests.Agent.Networking;

/// <summary>Tests the rules of <see cref="NetworkGuards"/> against the kernel, with each feature off and on.</summary>
public sealed class NetworkGuardTests
{
    [Theory]
    [InlineData(ProtocolType.Tcp)]
    [InlineData(ProtocolType.Udp)]
    [Trait("FeatureOff", "unprivileged-ports"), Trait("FeatureOn", "unprivileged-ports")]
    public void Only_the_host_sends_from_a_privileged_port_of_its_address(ProtocolType protocol) => Run(node =>
    {
        var export = new IPEndPoint(node.Neighbor.Address, 2049);
        var service = new DnatRule(IPAddress.Parse(ClusterIp), (byte)protocol, 1, [export]);
        node.Rules.Set("services", PodCidr,
        [
            service, service with { Address = null, Port = 30_000 },
            service with { Port = 2, Targets = [new(node.Pod.Address, export.Port)] },
        ]);
        using var outside = Listen(node.Neighbor, protocol, export.Port);
        using var hairpin = Listen(node.Pod, protocol, export.Port);
        (PodNetwork From, string To, Socket Server)[] paths =
        [
            (node.Pod, $"{export}", outside), (node.Pod, $"{ClusterIp}:1", outside),
            (node.Pod, $"{ClusterIp}:2", hairpin), (node.Gateway, $"{Outside}:30000", outside),
        ];
        var port = 700;
        Assert.All(paths, path => Assert.Equal(++port, SenderOf(path.From, port, path.To, path.Server).Port));

        node.Rules.SetGuards(GuardsWith("unprivileged-ports"));

        Assert.All(paths, path => Assert.InRange(SenderOf(path.From, ++port, path.To, path.Server).Port, 1024, 65_535));
        Assert.InRange(SenderOf(node.Pod, 1023, $"{export}", outside).Port, 1024, 65_535);
        Assert.Equal($"{Inside}:5000", $"{SenderOf(node.Pod, 5000, $"{export}", outside)}");
        Assert.Equal($"{Inside}:800", $"{SenderOf(node.Host, 800, $"{ClusterIp}:1", outside)}");
    });

    [Fact]
    [Trait("FeatureOff", "strict-balancers"), Trait("FeatureOn", "strict-balancers")]
    public void A_LoadBalancers_node_port_has_its_address_and_source_ranges() => Run(node =>
    {
        var open = new ServiceSpec
        {
            Type = "LoadBalancer",
            ClusterIP = ClusterIp,
            Ports = [new() { Port = 53, NodePort = 30_053, Protocol = "UDP" }],
        };
        var restricted = open with { LoadBalancerSourceRanges = ["10.0.0.2/32"] };
        string[] both = ["load-balancer", "strict-balancers"];
        using var server = Listen(node.Pod, ProtocolType.Udp, 53);

        Assert.Equal([true, true, true], Reach(restricted, "load-balancer"));
        Assert.Equal([true, true, false], Reach(open, both));
        Assert.Equal([true, false, false], Reach(restricted, both));
        Assert.True(Arrives(node.RemotePod, $"{ClusterIp}:53", server, node));
        Assert.Equal([true, true, true], Reach(restricted, "strict-balancers"));
        Assert.Equal([true, true, true], Reach(restricted with { LoadBalancerClass = "example.com/other" }, both));
        Assert.Equal([true, true, true], Reach(open with { Type = "NodePort" }, both));

        // A listed client and another one at the inside address, and the listed one at the outside address.
        bool[] Reach(ServiceSpec spec, params string[] features)
        {
            SetService(node, spec, GuardsWith(features));
            return
            [
                Arrives(node.Neighbor, $"{Inside}:30053", server, node),
                Arrives(node.Gateway, $"{Inside}:30053", server, node),
                Arrives(node.Neighbor, $"{Outside}:30053", server, node),
            ];
        }
    });

    [Fact]
    public async Task The_guards_survive_a_restart_without_servers()
    {
        using var scratch = new Scratch();
        var all = GuardsWith([.. ClusterFeature.All.Select(feature => feature.Name)]);
        Assert.Equal(default, new NetworkCache(scratch.DirectoryPath).Guards);

        new NetworkCache(scratch.DirectoryPath).Guards = all;

        await Eventually.UntilAsync(() => new NetworkCache(scratch.DirectoryPath).Guards == all, () => "the file");
    }

    // The Service's endpoint is port 53 of the node's pod.
    private static void SetService(GuardedNode node, ServiceSpec spec, NetworkGuards guards)
    {
        var service = new Service { Metadata = new() { Name = "dns", Namespace = "default" }, Spec = spec };
        var slice = new EndpointSlice
        {
            Metadata = service.Metadata,
            Ports = [new() { Port = 53 }],
            Endpoints = [new() { Addresses = [$"{node.Pod.Address}"] }],
        };
        var confinedTo = guards.ConfinesNodePorts ? node.Host.Address : null;
        var rules = new ServiceDnatRules(service, [slice], "n1", nodeAddress: null, external: null, confinedTo);
        node.Rules.SetGuards(guards);
        node.Rules.Set("services", PodCidr, [.. rules.Build(long.MaxValue)]);
    }

    // A veth pair delivers a datagram within the call that sends it. So if a second one from the host arrives first,
    // the first was dropped. Each call is a new flow, because the client's port is never reused.
    private static bool Arrives(PodNetwork from, string to, Socket server, GuardedNode node, string source = "0.0.0.0")
    {
        using var client = Bind(from, ProtocolType.Udp, node.NextPort(), source);
        using var marker = Bind(node.Host, ProtocolType.Udp);
        client.SendTo([1], IPEndPoint.Parse(to));
        marker.SendTo([0], new IPEndPoint(node.Pod.Address, 53));
        var first = new byte[1];
        server.Receive(first);
        if (first is [0]) return false;
        server.Receive(first);
        return true;
    }

    private static Socket Listen(PodNetwork host, ProtocolType protocol, int port)
    {
        var socket = Bind(host, protocol, port);
        if (protocol == ProtocolType.Tcp) socket.Listen();
        return socket;
    }

    // Returns the client's address as the server sees it.
    private static IPEndPoint SenderOf(PodNetwork from, int port, string to, Socket server)
    {
        using var client = Bind(from, server.ProtocolType, port);
        client.Connect(IPEndPoint.Parse(to));
        if (server.ProtocolType == ProtocolType.Tcp)
        {
            using var accepted = server.Accept();
            return (IPEndPoint)accepted.RemoteEndPoint!;
        }

        client.Send([1]);
        EndPoint sender = new IPEndPoint(IPAddress.Any, 0);
        server.ReceiveFrom(new byte[1], ref sender);
        server.SendTo([1], sender);
        client.Receive(new byte[1]);
        return (IPEndPoint)sender;
    }
}
