using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.ConfigMaps;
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
    public async Task The_guards_survive_a_restart_without_servers()
    {
        using var scratch = new Scratch();
        var all = GuardsWith([.. ClusterFeature.All.Select(feature => feature.Name)]);
        Assert.Equal(default, new NetworkCache(scratch.DirectoryPath).Guards);

        new NetworkCache(scratch.DirectoryPath).Guards = all;

        await Eventually.UntilAsync(() => new NetworkCache(scratch.DirectoryPath).Guards == all, () => "the file");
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
