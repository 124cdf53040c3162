using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Policies;
using ControlPlane.Agent.Networking.Services;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using static ControlPlane.Tests.Agent.Networking.GuardedNode;

namespace ControlPlane.Tests.Agent.Networking;

/// <summary>Tests against the kernel the rules that keep pods and neighbors apart.</summary>
public sealed class NetworkGuardTests
{
    [Theory]
    [InlineData(ProtocolType.Tcp)]
    [InlineData(ProtocolType.Udp)]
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
        Assert.All(paths, path => Assert.InRange(SenderOf(path.From, ++port, path.To, path.Server).Port, 1024, 65_535));
        Assert.InRange(SenderOf(node.Pod, 1023, $"{export}", outside).Port, 1024, 65_535);
        Assert.Equal($"{Inside}:5000", $"{SenderOf(node.Pod, 5000, $"{export}", outside)}");
        Assert.Equal($"{Inside}:800", $"{SenderOf(node.Host, 800, $"{ClusterIp}:1", outside)}");
    });

    [Fact]
    public void A_LoadBalancers_node_port_has_its_address_and_source_ranges() => Run(node =>
    {
        var open = new ServiceSpec
        {
            Type = "LoadBalancer",
            ClusterIP = ClusterIp,
            Ports = [new() { Port = 53, NodePort = 30_053, Protocol = "UDP" }],
        };
        var restricted = open with { LoadBalancerSourceRanges = ["10.0.0.2/32"] };
        using var server = Listen(node.Pod, ProtocolType.Udp, 53);

        Expect([true, true, false], open);
        Expect([true, false, false], restricted);
        Check(arrives: true, node.RemotePod, $"{ClusterIp}:53", server, node);
        Expect([true, true, true], restricted, hasBuiltInBalancer: false);
        Expect([true, true, true], restricted with { LoadBalancerClass = "example.com/other" });
        Expect([true, true, true], open with { Type = "NodePort" });

        // A listed client and another one at the inside address, and the listed one at the outside address.
        void Expect(bool[] arrives, ServiceSpec spec, bool hasBuiltInBalancer = true)
        {
            SetService(node, spec, hasBuiltInBalancer);
            Check(arrives[0], node.Neighbor, $"{Inside}:30053", server, node);
            Check(arrives[1], node.Gateway, $"{Inside}:30053", server, node);
            Check(arrives[2], node.Neighbor, $"{Outside}:30053", server, node);
        }
    });

    [Theory]
    [InlineData("10.244.0.2:53")]
    [InlineData("10.244.0.0:53")]
    [InlineData($"{ClusterIp}:53")]
    public void Only_pods_and_nodes_reach_an_internal_address(string target) => Run(node =>
    {
        var spec = new ServiceSpec
        {
            Type = "NodePort",
            ClusterIP = ClusterIp,
            Ports = [new() { Port = 53, NodePort = 30_053, Protocol = "UDP" }],
        };
        var bridged = node.AddHost("bridge0", "10.244.0.0", "10.244.0.3");
        node.Rules.Set("names", PodCidr, [new(PodCidr.BaseAddress, DnatRule.Udp, 53, [new(node.Pod.Address, 53)])]);
        SetService(node, spec, confinesNodePorts: false);
        using var server = Listen(node.Pod, ProtocolType.Udp, 53);
        PodNetwork[] strangers = [node.Neighbor, node.Gateway];
        PodNetwork[] members = [node.Host, node.Pod, node.RemotePod, bridged];

        Assert.All(members, from => Check(arrives: true, from, target, server, node));
        foreach (var stranger in strangers)
        {
            Check(arrives: false, stranger, target, server, node);
            Check(arrives: true, stranger, $"{Inside}:30053", server, node);
            stranger.Inside(() => Ip("address add 10.244.1.2 dev eth0", "address add 10.244.200.1 dev eth0"));
            Check(arrives: false, stranger, target, server, node, source: "10.244.1.2");
            Check(arrives: false, stranger, target, server, node, source: "10.244.200.1");
        }

        Ip("route add 10.244.200.0/24 via 192.0.2.2");
        node.Rules.Repair();
        Check(arrives: true, node.Gateway, target, server, node, source: "10.244.200.1");
    });

    [Theory]
    [InlineData("baseline", null, 80, false)]
    [InlineData("restricted", "false", 80, false)]
    [InlineData("unknown", null, 80, false)]
    [InlineData("baseline", null, 53, true)]
    [InlineData("baseline", "true", 80, true)]
    [InlineData("privileged", null, 80, true)]
    [InlineData(null, null, 80, true)]
    public void A_pod_reaches_a_link_local_mock_only_if_its_namespace_may(
        string? level, string? annotation, int port, bool arrives) => Run(node =>
    {
        using var scratch = new Scratch();
        var data = scratch.DirectoryPath;
        var mock = node.AddHost("mock", Inside, "169.254.77.7");
        var metadata = new ObjectMeta
        {
            Name = level == "unknown" ? "another" : "team",
            Labels = MapOf("pod-security.kubernetes.io/enforce", level),
            Annotations = MapOf(LinkLocalAccess.Annotation, annotation),
        };
        PolicyEnforcer NewEnforcer() => new(data, "n", new NodeBudgets(new(data)), () => PodCidr, TimeProvider.System);
        NewEnforcer().Set(new([], [], [new Namespace { Metadata = metadata }]));
        using var server = Listen(mock, ProtocolType.Udp, port);

        // As after a reboot without servers.
        var pod = new Pod { Metadata = new() { Namespace = "team", Uid = "a" } };
        NewEnforcer().AddPod(pod, node.Pod.Address, isAdopted: false);

        using var client = Bind(node.Pod, ProtocolType.Udp);
        using var marker = Bind(node.Host, ProtocolType.Udp);
        client.SendTo([1], new IPEndPoint(mock.Address, port));
        if (!arrives) marker.SendTo([0], new IPEndPoint(mock.Address, port));
        var received = new byte[1];
        server.Receive(received);
        Assert.Equal(arrives, received is [1]);

        static ImmutableDictionary<string, string>? MapOf(string key, string? value) =>
            value is null ? null : ImmutableDictionary<string, string>.Empty.Add(key, value);
    });

    [Fact]
    public void On_loopback_only_the_host_reaches_a_load_balancer_and_a_node_port() => Run(node =>
    {
        var rule = new DnatRule(null, DnatRule.Udp, 30_053, [new(node.Pod.Address, 53)]);
        node.Rules.Set("services", PodCidr, PublishedAddresses.OnLoopback(
        [
            rule with { IsPortOfHost = true },
            rule with { Address = node.Host.Address, Port = 9000, PortUse = LoadBalancerUse.Proxied },
        ]));
        PodNetworks.AllowLoopback("cp0");
        using var server = Listen(node.Pod, ProtocolType.Udp, 53);

        Check(arrives: true, node.Host, "127.0.0.1:30053", server, node);
        Check(arrives: true, node.Host, "127.0.0.2:9000", server, node);
        Check(arrives: false, node.Neighbor, $"{Inside}:30053", server, node);
        Check(arrives: false, node.Neighbor, $"{Inside}:9000", server, node);
    });

    [Theory]
    [InlineData("10.0.0.9", null, null, true)]
    [InlineData("198.51.100.9", null, null, false)]
    [InlineData("198.51.100.9", "198.51.100.8", null, false)]
    [InlineData("198.51.100.9", "198.51.100.9", null, true)]
    [InlineData("198.51.100.9", null, "192.0.2.0/24", true)]
    public void A_public_floating_address_serves_only_on_request_also_from_the_cache(
        string address, string? requested, string? range, bool isServed)
    {
        using var scratch = new Scratch();
        var spec = new ServiceSpec
        {
            Type = "LoadBalancer",
            Ports = [new() { Port = 53 }],
            LoadBalancerIP = requested,
            LoadBalancerSourceRanges = range is null ? null : [range],
        };
        var rules = new ServiceDnatRules(new Service { Spec = spec }, [], "n", IPAddress.Parse(Inside));
        var cache = new NetworkCache(scratch.DirectoryPath);
        cache.Save(rules.Build(long.MaxValue));

        var served = PublishedAddresses.OnFloating([Assert.Single(cache.LoadBalancers)], IPAddress.Parse(address));

        Assert.Equal(isServed, served.Any(rule => $"{rule.Address}" == address));
        Assert.Equal(isServed, FloatingAddress.Serves(address, spec));
    }

    [Fact]
    public void A_private_pod_gets_the_replies_of_other_hosts() => Run(node =>
    {
        using var server = Listen(node.Gateway, ProtocolType.Tcp, 80);
        Assert.Equal(Outside, $"{SenderOf(node.Pod, 5000, "192.0.2.2:80", server).Address}");
    });

    [Fact]
    public async Task Node_ports_stay_confined_after_a_restart_without_servers()
    {
        using var scratch = new Scratch();
        Assert.False(new NetworkCache(scratch.DirectoryPath).ConfinesNodePorts);

        new NetworkCache(scratch.DirectoryPath).ConfinesNodePorts = true;

        await Eventually.UntilAsync(() => new NetworkCache(scratch.DirectoryPath).ConfinesNodePorts, () => "the file");
    }

    // The Service's endpoint is port 53 of the node's pod.
    private static void SetService(GuardedNode node, ServiceSpec spec, bool confinesNodePorts)
    {
        var service = new Service { Metadata = new() { Name = "dns", Namespace = "default" }, Spec = spec };
        var slice = new EndpointSlice
        {
            Metadata = service.Metadata,
            Ports = [new() { Port = 53 }],
            Endpoints = [new() { Addresses = [$"{node.Pod.Address}"] }],
        };
        var confinedTo = confinesNodePorts ? node.Host.Address : null;
        var rules = new ServiceDnatRules(service, [slice], "n1", nodeAddress: null, external: null, confinedTo);
        node.Rules.Set("services", PodCidr, [.. rules.Build(long.MaxValue)]);
    }

    // Sends a datagram of a new flow. If it must be dropped, a second one from the host must be the next to arrive.
    private static void Check(
        bool arrives, PodNetwork from, string to, Socket server, GuardedNode node, string source = "0.0.0.0")
    {
        using var client = Bind(from, ProtocolType.Udp, node.NextPort(), source);
        using var marker = Bind(node.Host, ProtocolType.Udp);
        client.SendTo([1], IPEndPoint.Parse(to));
        if (!arrives) marker.SendTo([0], new IPEndPoint(node.Pod.Address, 53));
        var received = new byte[1];
        server.Receive(received);
        Assert.Equal(arrives, received is [1]);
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
