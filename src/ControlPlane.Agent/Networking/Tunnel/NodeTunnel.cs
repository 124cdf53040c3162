using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Tunnel;

/// <summary>
/// Encapsulates traffic to pods on other nodes in VXLAN or WireGuard, so that the underlying network needs no routes
/// to pods (ADR 48).
/// </summary>
/// <param name="nodeAddress">The address at which other nodes reach this one.</param>
internal sealed class NodeTunnel(IPAddress nodeAddress, WireGuardLink? wireGuard = null)
{
    public const string Link = "controlplane0";
    public const int Port = 4789;
    public const byte NetworkId = 244;

    // The encapsulation overhead: Ethernet, IP, UDP and VXLAN headers.
    private const int HeaderBytes = 50;

    private readonly Lock _lock = new();
    private Dictionary<IPNetwork, IPAddress> _peers = [];
    private IPNetwork? _own;
    private bool _isClosed;

    public static bool Exists => NetworkSyscalls.FindLink(Link) != 0;

    public bool IsEncrypted => wireGuard is { IsEnabled: true };

    /// <inheritdoc cref="WireGuardLink.PublicKey"/>
    public string? PublicKey => wireGuard?.PublicKey;

    /// <summary>Why encryption does not work, or null.</summary>
    public string? Warning { get; private set; }

    /// <summary>The address of each other node, by its pod CIDR.</summary>
    public IReadOnlyDictionary<IPNetwork, IPAddress> Peers => _peers;

    /// <summary>Returns the smallest MTU of the link with the node's address and of those with a gateway.</summary>
    public int UnderlayMtu()
    {
        const int defaultMtu = 1500;
        using var socket = NetlinkSocket.ForRoutes();
        return HostLinks.All()
            .Where(link => link.OperationalStatus != OperationalStatus.Down && link.Name != Link
                && link.NetworkInterfaceType != NetworkInterfaceType.Loopback)
            .Where(link => link.GetIPProperties().GatewayAddresses.Count > 0
                || link.GetIPProperties().UnicastAddresses.Any(own => own.Address.Equals(nodeAddress)))
            .Select(link => socket.MtuOf(link.Name))
            .Where(size => size > 0).DefaultIfEmpty(defaultMtu).Min();
    }

    public int PodMtu() => UnderlayMtu() - (IsEncrypted ? WireGuardLink.HeaderBytes : HeaderBytes);

    /// <summary>Returns an address if this host can send from it to others, and otherwise null.</summary>
    public static IPAddress? OnLink(IPAddress address)
    {
        using var socket = NetlinkSocket.ForRoutes();
        return !IPAddress.IsLoopback(address) && socket.ListAddresses().Contains(address) ? address : null;
    }

    /// <summary>Returns the pod CIDRs that the kernel routes through the tunnel.</summary>
    public static List<IPNetwork> RoutedRanges()
    {
        using var socket = NetlinkSocket.ForRoutes();
        return [.. socket.ListRoutes()[NetworkSyscalls.FindLink(Link)]];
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

    /// <summary>Takes effect at the next <see cref="Set"/>.</summary>
    public void SetEncryption(bool isEnabled, IEnumerable<Node> nodes)
    {
        lock (_lock)
        {
            wireGuard?.SetEnabled(isEnabled);
            if (isEnabled) wireGuard?.SetKeys(nodes);
        }
    }

    /// <summary>Removes a VXLAN link if the cluster encrypts. Call it before that link loses its guard.</summary>
    public void RemovePlainLink()
    {
        lock (_lock)
        {
            if (IsEncrypted) RemoveOtherKind();
        }
    }

    /// <summary>Updates the link and its routes.</summary>
    /// <param name="own">This node's pod CIDR.</param>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void Set(IPNetwork own, Dictionary<IPNetwork, IPAddress> peers)
    {
        lock (_lock)
        {
            if (_isClosed) return;
            var isFirst = _own is null;
            _own = own;
            _peers = peers;
            using var socket = NetlinkSocket.ForRoutes();
            RemoveOtherKind();
            if (IsEncrypted) SetWireGuard();
            else SetVxlan(socket, isFirst);
            Warning = null;
            var link = NetworkSyscalls.FindLink(Link);
            socket.SetMtu(link, PodMtu());
            socket.SetUp(link);

            // The source address for the host's own packets, so that replies also use the tunnel.
            socket.AddAddress(link, own.BaseAddress);
            foreach (var range in peers.Keys) socket.AddRangeRoute(range, link);
            foreach (var gone in RoutedRanges().Except(peers.Keys)) socket.RemoveRangeRoute(gone, link);
            socket.Send();
        }
    }

    /// <summary>Restores what another tool has removed, and returns whether anything was missing.</summary>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public bool Repair()
    {
        lock (_lock)
        {
            if (_isClosed || _peers.Count == 0 || _own is not { } own || IsIntact()) return false;
            Set(own, _peers);
            return true;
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
            if (_own is null || !Exists) return;
            using var socket = NetlinkSocket.ForRoutes();
            socket.RemoveLink(Link);
            socket.Send();
        }
    }

    // A link that goes down, or loses its address, also loses its routes.
    private bool IsIntact()
    {
        using var socket = NetlinkSocket.ForRoutes();
        var link = NetworkSyscalls.FindLink(Link);
        if (_peers.Keys.Except(socket.ListRoutes()[link]).Any()) return false;
        if (IsEncrypted) return true;
        return socket.ListNeighbors(link, isFdb: true).IsSupersetOf(_peers.Values)
            && socket.ListNeighbors(link, isFdb: false).IsSupersetOf(_peers.Keys.Select(range => range.BaseAddress));
    }

    private void RemoveOtherKind()
    {
        using var socket = NetlinkSocket.ForRoutes();
        if (!Exists || socket.IsVxlan(Link) != IsEncrypted) return;
        socket.RemoveLink(Link);
        socket.Send();
    }

    private void SetWireGuard()
    {
        try
        {
            wireGuard!.Set(_peers);
        }
        catch (IOException failure)
        {
            Warning = $"Pods cannot reach other nodes, because their traffic must be encrypted: {failure.Message}.";
            throw;
        }
    }

    private void SetVxlan(NetlinkSocket socket, bool isFirst)
    {
        if (!Exists)
        {
            socket.AddVxlan(Link, MacAddressOf(nodeAddress), NetworkId, Port, PodMtu());
            socket.Send();
        }

        // The node's address may have changed since an earlier agent created the link.
        var link = NetworkSyscalls.FindLink(Link);
        if (isFirst) socket.SetLinkAddress(link, MacAddressOf(nodeAddress));
        socket.SetVxlanSource(link, CanPinSource() ? nodeAddress : IPAddress.Any);
        socket.SetUp(link);
        foreach (var (range, address) in _peers)
        {
            socket.AddFdbEntry(link, MacAddressOf(address), address);
            socket.AddNeighbor(link, range.BaseAddress, MacAddressOf(address));
        }

        socket.Send();
    }

    // Providers and rp_filter drop a packet that leaves one link with another's address. So if a peer is behind another
    // link, the route chooses the source, and that peer learns it as an alias.
    private bool CanPinSource()
    {
        if (OnLink(nodeAddress) is null) return false;
        if (HostLinks.Of(nodeAddress) is not { Name: not "lo" } own) return true;
        var routed = _peers.Values.Where(peer => !own.Subnet.Contains(peer));
        var sources = routed.Select(SourceToward).OfType<IPAddress>().Distinct();
        return sources.All(source => HostLinks.Of(source)?.Name == own.Name);
    }

    /// <summary>Returns the source address of the route to a host, or null without a route. Sends nothing.</summary>
    private static IPAddress? SourceToward(IPAddress host)
    {
        try
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(host, Port);
            return ((IPEndPoint)socket.LocalEndPoint!).Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }

    // The MAC address is derived from the node's IP address, so nodes need not exchange it.
    private static byte[] MacAddressOf(IPAddress address) => [0x0a, 0x59, .. address.GetAddressBytes()];
}
