using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networks;

/// <summary>Carries packets for pods of other machines inside UDP (VXLAN), so that the network between the machines
/// needs no route to pods (ADR 50).</summary>
/// <param name="machine">The address at which other nodes reach this one.</param>
internal sealed class NodeTunnel(IPAddress machine)
{
    private const string Link = "controlplane0";
    private const int Port = 4789, NetworkId = 244;

    // Ethernet, IP, UDP and VXLAN around each packet.
    private const int HeaderBytes = 50;

    private readonly Lock _lock = new();
    private Dictionary<IPNetwork, IPAddress> _peers = [];
    private bool _isClosed;

    /// <summary>The largest packet that a pod may send: one that still fits all links to other machines when it goes
    /// through the tunnel.</summary>
    public static int PacketSizeMaxBytes()
    {
        const int usual = 1500;
        return NetworkInterface.GetAllNetworkInterfaces()
            .Where(link => link.OperationalStatus == OperationalStatus.Up && link.Name != Link
                && link.GetIPProperties().GatewayAddresses.Count > 0)
            .Select(link => link.GetIPProperties().GetIPv4Properties().Mtu)
            .Where(size => size > 0).DefaultIfEmpty(usual).Min() - HeaderBytes;
    }

    /// <summary>The ranges of pods on other machines, each with the address of its machine.</summary>
    /// <remarks>Agents write their own nodes. So a range counts only when the servers could have given it out, and for
    /// the oldest node that names it: a node cannot draw the packets of others.</remarks>
    public static Dictionary<IPNetwork, IPAddress> PeersOf(
        IEnumerable<Node> nodes, IPAddress machine, IPNetwork own, ClusterRanges cluster)
    {
        var peers = new Dictionary<IPNetwork, IPAddress>();
        foreach (var node in nodes.OrderBy(node => node.Metadata.CreationTimestamp))
        {
            var told = node.Status.Addresses.FirstOrDefault(address => address.Type == "InternalIP")?.Address;
            if (IPNetwork.TryParse(node.Spec.PodCIDR, out var range) && range != own
                && cluster.IsNodeRange(node.Spec.PodCIDR)
                && IPAddress.TryParse(told, out var address) && address.AddressFamily == AddressFamily.InterNetwork
                && !address.Equals(machine) && !IPAddress.IsLoopback(address))
            {
                peers.TryAdd(range, address);
            }
        }

        return peers;
    }

    /// <summary>Sets the routes. A machine that is alone in its cluster gets no tunnel.</summary>
    /// <param name="own">The pods of this node.</param>
    /// <exception cref="NetlinkException">The kernel refused.</exception>
    public void Set(IPNetwork own, Dictionary<IPNetwork, IPAddress> peers)
    {
        lock (_lock)
        {
            if (_isClosed || peers.Count + _peers.Count == 0) return;
            using var socket = NetlinkSocket.ForRoutes();
            if (NetworkCalls.FindLink(Link) == 0)
            {
                socket.AddTunnel(Link, LinkAddressOf(machine), NetworkId, Port, PacketSizeMaxBytes());
                socket.Send();
                _peers = [];
            }

            var link = NetworkCalls.FindLink(Link);

            // The machine may have had another address when an earlier agent made the link.
            if (_peers.Count == 0) socket.SetLinkAddress(link, LinkAddressOf(machine));
            socket.SetUp(link);

            // The sender of this machine's own packets, so that the answers come through the tunnel too.
            socket.AddAddress(link, own.BaseAddress);
            foreach (var (range, address) in peers)
            {
                socket.AddTunnelEnd(link, LinkAddressOf(address), address);
                socket.AddNeighbour(link, range.BaseAddress, LinkAddressOf(address));
                socket.AddRangeRoute(range, link);
            }

            foreach (var gone in _peers.Keys.Except(peers.Keys)) socket.RemoveRangeRoute(gone, link);
            _peers = peers;
            socket.Send();
        }
    }

    /// <summary>Removes the tunnel with its routes, and makes none any more.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            _isClosed = true;
            if (_peers.Count == 0 || NetworkCalls.FindLink(Link) == 0) return;
            using var socket = NetlinkSocket.ForRoutes();
            socket.RemoveLink(Link);
            socket.Send();
        }
    }

    // It follows from the machine's address, so nodes need not tell each other.
    private static byte[] LinkAddressOf(IPAddress address) => [0x0a, 0x59, .. address.GetAddressBytes()];
}
