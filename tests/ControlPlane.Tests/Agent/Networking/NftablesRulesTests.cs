using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Peers;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Networking;

/// <summary>Tests the agent's nftables rules against the kernel, in a network namespace with only loopback.</summary>
public sealed class NftablesRulesTests
{
    private static readonly int TimeoutMs = (int)TestTimeout.Value.TotalMilliseconds;

    private static readonly IPNetwork Range = IPNetwork.Parse("10.244.0.0/24");
    private static readonly IPAddress ClusterIp = IPAddress.Parse("127.96.0.7");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_service_without_endpoints_rejects_new_connections(bool isClusterIp) => InOwnNetwork(rules =>
    {
        // Without the rule this listener would accept.
        using var listener = new TcpListener(IPAddress.Any, 30_080);
        listener.Start();

        rules.Set("services", Range, [new(isClusterIp ? ClusterIp : null, DnatRule.Tcp, 30_080, [])]);

        using var client = new TcpClient(AddressFamily.InterNetwork);
        Assert.Equal(SocketError.ConnectionRefused,
            Assert.ThrowsAny<SocketException>(() => client.Connect(ClusterIp, 30_080)).SocketErrorCode);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_UDP_flow_leaves_an_endpoint_that_is_gone_and_stays_with_one_that_drains(bool isClusterIp) =>
        InOwnNetwork(rules =>
        {
            using UdpClient first = Listen(), second = Listen(), client = Listen();
            var forward = new DnatRule(isClusterIp ? ClusterIp : null, DnatRule.Udp, 8125, [AddressOf(first)]);
            void AssertArrives(UdpClient backend, byte number)
            {
                client.Send([number], new IPEndPoint(ClusterIp, 8125));
                IPEndPoint? sender = null;
                Assert.Equal([number], backend.Receive(ref sender));
            }

            // This flow is tracked before the Service exists, so it is not translated.
            rules.Set("other", Range, [new(null, DnatRule.Tcp, 1, [AddressOf(first)])]);
            client.Send([0], new IPEndPoint(ClusterIp, 8125));

            rules.Set("services", Range, [forward]);
            AssertArrives(first, 1);
            rules.Set("services", Range,
                [forward with { Targets = [AddressOf(second)], Draining = [AddressOf(first)] }]);
            AssertArrives(first, 2);
            rules.Set("services", Range, [forward with { Targets = [AddressOf(second)] }]);
            AssertArrives(second, 3);
        });

    [Theory]
    [InlineData(AddressFamily.InterNetwork)]
    [InlineData(AddressFamily.InterNetworkV6)]
    public void Only_the_connections_through_the_Service_that_an_endpoint_has_left_are_aborted(AddressFamily family) =>
        InOwnNetwork(rules =>
        {
            var peer = IPNetwork.Parse("127.1.0.0/24");
            using var pod = new TcpListener(IPAddress.Parse("127.1.0.5"), 80);
            pod.Start();
            var left = new DnatRule(ClusterIp, DnatRule.Tcp, 80, [(IPEndPoint)pod.LocalEndpoint]);
            var kept = left with { Port = 81 };
            rules.Set("services", Range, [left, kept]);
            using Socket orphan = Connect(left), other = Connect(kept);
            var orphans = new OrphanedConnections(
                () => rules.Wanted, _ => peer, _ => null, TimeProvider.System, NullLogger.Instance);
            Assert.Empty(orphans.FindPeers());

            rules.Set("services", Range, [left with { Targets = [] }, kept]);
            Assert.Equal(peer, Assert.Single(orphans.FindPeers()));
            orphans.Abort([peer]);

            var error = Assert.ThrowsAny<SocketException>(() => orphan.Receive(new byte[1]));
            Assert.Equal(SocketError.ConnectionAborted, error.SocketErrorCode);
            Assert.Equal(1, other.Send([1]));
            Assert.Empty(orphans.FindPeers());

            Socket Connect(DnatRule rule)
            {
                var socket = new Socket(family, SocketType.Stream, ProtocolType.Tcp);
                socket.ReceiveTimeout = TimeoutMs;
                if (family == AddressFamily.InterNetworkV6) socket.DualMode = true;
                socket.Connect(ClusterIp, rule.Port);
                return socket;
            }
        });

    [Fact]
    public void Clients_leave_a_primary_once_it_has_a_successor_and_other_Services_drain() => InOwnNetwork(rules =>
    {
        using var pod = new TcpListener(IPAddress.Parse("127.1.0.5"), 80);
        pod.Start();
        var successor = IPEndPoint.Parse("127.1.0.6:80");
        var web = new DnatRule(ClusterIp, DnatRule.Tcp, 80, [(IPEndPoint)pod.LocalEndpoint]);
        var database = web with { Port = 5432, LeadsToPrimary = true };
        var orphans = new OrphanedConnections(
            () => rules.Wanted, _ => null, _ => null, TimeProvider.System, NullLogger.Instance);
        rules.Set("services", Range, [web, database]);
        using var visitor = new TcpClient($"{ClusterIp}", web.Port);
        using var writer = new TcpClient($"{ClusterIp}", database.Port) { ReceiveTimeout = TimeoutMs };
        orphans.AbortReplaced();

        rules.Set("services", Range, [web, database with { Targets = [] }]);
        orphans.AbortReplaced();
        Assert.Equal(1, writer.Client.Send([1]));

        rules.Set("services", Range, [web with { Targets = [successor] }, database with { Targets = [successor] }]);
        orphans.AbortReplaced();
        var error = Assert.ThrowsAny<SocketException>(() => writer.Client.Receive(new byte[1]));
        Assert.Equal(SocketError.ConnectionAborted, error.SocketErrorCode);
        Assert.Equal(1, visitor.Client.Send([1]));
    });

    [Fact]
    public void An_unanswered_connection_moves_on_when_its_node_is_unreachable_and_an_established_one_stays() =>
        InOwnNetwork(rules =>
        {
            var peer = IPNetwork.Parse("127.1.0.0/24");
            using TcpListener lost = new(IPAddress.Parse("127.1.0.5"), 80), live = new(IPAddress.Loopback, 80);
            lost.Start();
            live.Start();
            var forward = new DnatRule(ClusterIp, DnatRule.Tcp, 80, [(IPEndPoint)lost.LocalEndpoint]);
            rules.Set("services", Range, [forward]);

            // The last endpoint is kept.
            rules.SetUnreachable([peer]);
            using var established = new TcpClient(AddressFamily.InterNetwork);
            established.Connect(ClusterIp, 80);
            using var accepted = lost.AcceptSocket();
            rules.SetUnreachable([]);

            SilentHost.Silence(lost.Server);
            using var waiting = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            waiting.Blocking = false;
            Assert.ThrowsAny<SocketException>(() => waiting.Connect(ClusterIp, 80));
            forward = forward with { Targets = [.. forward.Targets, (IPEndPoint)live.LocalEndpoint] };
            rules.Set("services", Range, [forward]);
            using var conntrack = NetlinkSocket.ForNetfilter();
            var unanswered = Assert.Single(conntrack.ListUnansweredFlows(isTranslated: true, out _));
            Assert.Equal(lost.LocalEndpoint, unanswered.Backend);

            rules.SetUnreachable([peer]);

            Assert.True(live.Server.Poll(TestTimeout.Value, SelectMode.SelectRead));
            established.Client.Send([1]);
            Assert.Equal(1, accepted.Receive(new byte[1]));
        });

    // 300 ports with affinity need about 20 MB, and the socket's initial buffer has 16.
    [Fact]
    public void A_table_larger_than_the_socket_buffer_is_written() => InOwnNetwork(rules =>
    {
        using var listener = new TcpListener(IPAddress.Loopback, 8080);
        listener.Start();
        IPEndPoint[] pods = [new(IPAddress.Loopback, 8080), new(IPAddress.Loopback, 8080)];

        rules.Set("services", Range, [.. Enumerable.Range(1, 300)
            .Select(port => new DnatRule(ClusterIp, DnatRule.Tcp, port, [.. pods]) { IsSticky = true })]);

        using var client = new TcpClient(AddressFamily.InterNetwork);
        client.Connect(ClusterIp, 300);
        Assert.True(client.Connected);
    });

    [Fact]
    public void The_local_addresses_are_listed() => InOwnNetwork(_ =>
    {
        using var routes = NetlinkSocket.ForRoutes();
        Assert.Equal([IPAddress.Loopback, Range.BaseAddress], routes.ListAddresses());
    });

    [Fact]
    public void A_failed_cleanup_of_UDP_flows_is_repeated_until_it_succeeds() => InOwnNetwork(_ =>
    {
        var attempts = 0;
        var flows = new StaleFlows(() => ++attempts == 1 ? throw new IOException() : NetlinkSocket.ForRoutes());
        DnatRule[] rules = [new(ClusterIp, DnatRule.Udp, 8125, [new(IPAddress.Loopback, 1)])];
        Assert.Throws<IOException>(() => flows.DeleteStale(rules));
        flows.DeleteStale(rules);
        flows.DeleteStale(rules);
        Assert.Equal(2, attempts);
    });

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData("default via 192.0.2.1")]
    [InlineData("default dev wan")]
    [InlineData("10.0.0.0/8 via 192.0.2.1")]
    [InlineData("default via 192.0.2.1 table default")]
    [InlineData("default nexthop via 192.0.2.1 nexthop via 192.0.2.3")]
    public void Packets_for_the_pod_range_take_only_the_routes_that_are_meant_for_it(string route) =>
        InOwnNetwork(rules =>
        {
            Ip("link add wan up type veth peer name bridge0");
            Ip("link set bridge0 up");
            Ip("address add 192.0.2.2/24 dev wan");
            Ip($"route add {route}");
            Assert.False(rules.Repair());

            using var client = new TcpClient(AddressFamily.InterNetwork);
            var error = Assert.ThrowsAny<SocketException>(() => client.Connect("10.244.0.9", 80));
            Assert.Equal(SocketError.ConnectionRefused, error.SocketErrorCode);
            Assert.False(IsSent(Range.BaseAddress, "10.244.200.1"));
            Assert.True(IsSent(IPAddress.Any, "10.244.200.1"));

            // A link of any name may lead to pods, also from a Service whose own address is routed to the uplink.
            Ip("route add 10.244.0.8 dev bridge0");
            Assert.True(IsSent(IPAddress.Any, "10.244.0.8"));
            var pod = IPEndPoint.Parse("10.244.0.8:9");
            var service = new DnatRule(IPAddress.Parse("10.96.0.7"), DnatRule.Udp, 9, [pod]);
            rules.Set("services", Range, [service]);
            Assert.True(IsSent(IPAddress.Any, "10.96.0.7"));

            Ip("route add 10.244.0.0/16 via 192.0.2.1");
            Assert.False(rules.Repair());
            Assert.True(IsSent(Range.BaseAddress, "10.244.200.1"));
            Assert.False(IsSent(Range.BaseAddress, "10.244.0.9"));

            static void Ip(string command) => NetworkTool.Run("ip", command.Split(' '), "install iproute2");
        });

    private static bool IsSent(IPAddress source, string destination)
    {
        using var client = new UdpClient(new IPEndPoint(source, 0));
        try
        {
            return client.Send([1], new IPEndPoint(IPAddress.Parse(destination), 9)) == 1;
        }
        catch (SocketException dropped) when (dropped.SocketErrorCode == SocketError.AccessDenied)
        {
            return false;
        }
    }

    private static UdpClient Listen() =>
        new(new IPEndPoint(IPAddress.Loopback, 0)) { Client = { ReceiveTimeout = TimeoutMs } };

    private static IPEndPoint AddressOf(UdpClient socket) => (IPEndPoint)socket.Client.LocalEndPoint!;

    private static void InOwnNetwork(Action<NftablesRules> test) => NetworkThread.Run(() =>
    {
        Assert.SkipWhen(NetworkSyscalls.UnshareNetwork() < 0, "only root can make networks");
        using var routes = NetlinkSocket.ForRoutes();
        routes.SetUp(RouteMessages.LoopbackLink);

        // Masquerading needs an address of global scope.
        routes.AddAddress(RouteMessages.LoopbackLink, Range.BaseAddress);
        routes.Send();
        using var scratch = new Scratch();
        var rules = new NftablesRules(scratch.DirectoryPath, TimeProvider.System, NullLogger.Instance);
        rules.Set("probe", Range, []);
        Assert.SkipUnless(rules.Warning is null, "this kernel has no nf_tables");
        test(rules);
        return 0;
    });
}
