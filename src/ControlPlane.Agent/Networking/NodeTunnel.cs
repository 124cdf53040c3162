using System.Net;
using System.Net.NetworkInformation;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Client;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Encapsulates traffic to pods on other nodes in VXLAN, so that the underlying network needs no routes to pods (ADR
/// 48).
/// </summary>
/// <param name="nodeAddress">The address at which other nodes reach this one.</param>
internal sealed class NodeTunnel(IPAddress nodeAddress)
{
    public const string Link = "controlplane0";
    public const int Port = 4789;

    private const int NetworkId = 244;

    // The encapsulation overhead: Ethernet, IP, UDP and VXLAN headers.
    private const int HeaderBytes = 50;

    private readonly Lock _lock = new();
    private Dictionary<IPNetwork, IPAddress> _peers = [];
    private bool _isClosed;

    /// <summary>
    /// Returns the pod MTU: the smallest MTU of the interfaces that have a gateway, minus the VXLAN overhead.
    /// </summary>
    public static int PodMtu()
    {
        const int defaultMtu = 1500;
        return HostLinks.All()
            .Where(link => link.OperationalStatus == OperationalStatus.Up && link.Name != Link
                && link.GetIPProperties().GatewayAddresses.Count > 0)
            .Select(link => link.GetIPProperties().GetIPv4Properties().Mtu)
            .Where(size => size > 0).DefaultIfEmpty(defaultMtu).Min() - HeaderBytes;
    }

    /// <summary>Maps the pod CIDRs of other nodes to their node addresses.</summary>
    /// <remarks>
    /// Agents can write their own Node objects. A CIDR therefore counts only if the servers could have allocated it,
    /// and only for the oldest node that claims it, so that a node cannot hijack another's traffic.
    /// </remarks>
    public static Dictionary<IPNetwork, IPAddress> PeersOf(
        IEnumerable<Node> nodes, IPAddress nodeAddress, IPNetwork own, ClusterRanges cluster)
    {
        var peers = new Dictionary<IPNetwork, IPAddress>();
        foreach (var node in nodes.OrderBy(node => node.Metadata.CreationTimestamp))
        {
            var reported = node.Status.Addresses.FirstOrDefault(address => address.Type == "InternalIP")?.Address;
            if (ApiAddresses.Range(node.Spec.PodCIDR) is { } range && range != own
                && cluster.IsNodeRange(node.Spec.PodCIDR)
                && ApiAddresses.Ipv4Address(reported) is { } address
                && !address.Equals(nodeAddress) && !IPAddress.IsLoopback(address))
            {
                peers.TryAdd(range, address);
            }
        }

        return peers;
    }

    /// <summary>Updates the routes. A single-node cluster gets no tunnel.</summary>
    /// <param name="own">This node's pod CIDR.</param>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void Set(IPNetwork own, Dictionary<IPNetwork, IPAddress> peers)
    {
        lock (_lock)
        {
            if (_isClosed || peers.Count + _peers.Count == 0) return;
            using var socket = NetlinkSocket.ForRoutes();
            if (NetworkSyscalls.FindLink(Link) == 0)
            {
                socket.AddVxlan(Link, MacAddressOf(nodeAddress), NetworkId, Port, PodMtu());
                socket.Send();
                _peers = [];
            }

            var link = NetworkSyscalls.FindLink(Link);

            // The node's address may have changed since an earlier agent created the link.
            if (_peers.Count == 0) socket.SetLinkAddress(link, MacAddressOf(nodeAddress));
            socket.SetUp(link);

            // The source address for the host's own packets, so that replies also use the tunnel.
            socket.AddAddress(link, own.BaseAddress);
            foreach (var (range, address) in peers)
            {
                socket.AddFdbEntry(link, MacAddressOf(address), address);
                socket.AddNeighbor(link, range.BaseAddress, MacAddressOf(address));
                socket.AddRangeRoute(range, link);
            }

            foreach (var gone in _peers.Keys.Except(peers.Keys)) socket.RemoveRangeRoute(gone, link);
            _peers = peers;
            socket.Send();
        }
    }

    /// <summary>Returns the pod CIDR of the other node that has a pod's address, or null.</summary>
    public IPNetwork? PeerOf(IPAddress pod)
    {
        lock (_lock) return _peers.Keys.Where(range => range.Contains(pod)).Cast<IPNetwork?>().FirstOrDefault();
    }

    /// <summary>Removes the tunnel and its routes. Later updates are ignored.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            _isClosed = true;
            if (_peers.Count == 0 || NetworkSyscalls.FindLink(Link) == 0) return;
            using var socket = NetlinkSocket.ForRoutes();
            socket.RemoveLink(Link);
            socket.Send();
        }
    }

    // The MAC address is derived from the node's IP address, so nodes need not exchange it.
    private static byte[] MacAddressOf(IPAddress address) => [0x0a, 0x59, .. address.GetAddressBytes()];
}
