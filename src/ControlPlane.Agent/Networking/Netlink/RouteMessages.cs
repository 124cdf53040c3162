using System.Net;

namespace ControlPlane.Agent.Networking.Netlink;

/// <summary>Builds rtnetlink messages for links, addresses, neighbors and routes.</summary>
internal static class RouteMessages
{
    private const int NewLink = 16, DeleteLink = 17, NewAddress = 20;
    private const int NewRoute = 24, DeleteRoute = 25, NewNeighbor = 28;
    private const int Create = 0x400, Replace = 0x100, Exclusive = 0x200;
    private const byte Ipv4 = 2, Permanent = 0x80;
    private const int AddressBits = 32;

    /// <summary>Creates a veth pair, with both ends down.</summary>
    /// <param name="name">The name of the end in this namespace.</param>
    /// <param name="network">The descriptor of the peer's namespace, where it becomes <c>eth0</c>.</param>
    /// <param name="mtu">The MTU of both ends.</param>
    public static void AddVethPair(this NetlinkSocket socket, string name, ReadOnlySpan<byte> address, int network,
        ReadOnlySpan<byte> otherAddress, int mtu)
    {
        var own = address.ToArray();
        var other = otherAddress.ToArray();
        socket.Add($"create veth link {name}", NewLink, Create | Exclusive, new NetlinkMessage(Link(0))
            .PutString(3, name).Put(1, own).PutInt32(4, mtu)
            .Nest(18, kind => kind.PutString(1, "veth").Nest(2, data => data.Nest(1, peer => peer.Fixed(Link(0))
                .PutString(3, "eth0").Put(1, other).PutInt32(4, mtu).PutInt32(28, network)))));
    }

    /// <summary>Returns the IPv4 addresses of all links. Sends the batch.</summary>
    public static HashSet<IPAddress> ListAddresses(this NetlinkSocket socket) =>
        [.. DumpAddresses(socket).Select(LocalAddressOf).OfType<IPAddress>()];

    /// <summary>Creates a VXLAN link, down and with learning disabled.</summary>
    public static void AddVxlan(
        this NetlinkSocket socket, string name, byte[] address, int networkId, int port, int mtu)
    {
        const int id = 1, learning = 7, udpPort = 15;
        socket.Add($"create VXLAN link {name}", NewLink, Create | Exclusive, new NetlinkMessage(Link(0))
            .PutString(3, name).Put(1, address).PutInt32(4, mtu)
            .Nest(18, kind => kind.PutString(1, "vxlan").Nest(2, data =>
                data.PutInt32(id, networkId).Put(learning, 0).Put(udpPort, (byte)(port >> 8), (byte)port))));
    }

    /// <summary>Sets the source address of a VXLAN link's outer packets. With 0.0.0.0, the route decides.</summary>
    public static void SetVxlanSource(this NetlinkSocket socket, int link, IPAddress source)
    {
        const int local = 4;
        socket.Add($"set the tunnel's source to {source}", NewLink, 0, new NetlinkMessage(Link(link))
            .Nest(18, kind => kind.PutString(1, "vxlan").Nest(2, data => data.Put(local, source.GetAddressBytes()))));
    }

    public static void AddWireGuard(this NetlinkSocket socket, string name) =>
        socket.Add($"create WireGuard link {name}", NewLink, Create | Exclusive,
            new NetlinkMessage(Link(0)).PutString(3, name).Nest(18, kind => kind.PutString(1, "wireguard")));

    /// <summary>Returns whether an existing link is of the kind <c>vxlan</c>. Sends the batch.</summary>
    public static bool IsVxlan(this NetlinkSocket socket, string name)
    {
        const int headerBytes = 16, linkInfo = 18;
        var info = NetlinkAttributes.Find(socket.ReadLink(name).AsSpan(headerBytes), linkInfo);
        return NetlinkAttributes.Find(info, 1).StartsWith("vxlan"u8);
    }

    public static void SetMtu(this NetlinkSocket socket, int link, int mtu) =>
        socket.Add($"set the MTU of link {link}", NewLink, 0, new NetlinkMessage(Link(link)).PutInt32(4, mtu));

    /// <summary>Returns the destinations of our static routes, by link index. Sends the batch.</summary>
    public static ILookup<int, IPNetwork> ListRoutes(this NetlinkSocket socket)
    {
        const byte mainTable = 254, staticProtocol = 4;
        return HostRoute.List(socket)
            .Where(route => route is { Table: mainTable, Protocol: staticProtocol, Destination.PrefixLength: > 0 })
            .ToLookup(route => route.Link, route => route.Destination);
    }

    /// <summary>Returns the addresses in a link's permanent neighbor or FDB entries. Sends the batch.</summary>
    public static HashSet<IPAddress> ListNeighbors(this NetlinkSocket socket, int link, bool isFdb)
    {
        const int getNeighbor = 30, dump = 0x300, headerBytes = 12, linkAt = 4, stateAt = 8;
        const byte bridge = 7;
        socket.Add("list neighbors", getNeighbor, dump,
            new NetlinkMessage([isFdb ? bridge : Ipv4, .. new byte[headerBytes - 1]]));
        return
        [
            .. from reply in socket.Send()
               where BitConverter.ToInt32(reply, linkAt) == link && (reply[stateAt] & Permanent) != 0
               let address = NetlinkAttributes.Find(reply.AsSpan(headerBytes), 1).ToArray()
               where address.Length > 0
               select new IPAddress(address),
        ];
    }

    /// <summary>Adds an FDB entry that maps a MAC address to a remote VXLAN endpoint.</summary>
    public static void AddFdbEntry(this NetlinkSocket socket, int link, byte[] linkAddress, IPAddress remote)
    {
        const byte bridge = 7, ofLinkItself = 2;
        socket.Add($"add a tunnel to {remote}", NewNeighbor, Create | Replace,
            new NetlinkMessage([bridge, 0, 0, 0, .. BitConverter.GetBytes(link), Permanent, 0, ofLinkItself, 0])
                .Put(1, remote.GetAddressBytes()).Put(2, linkAddress));
    }

    /// <summary>Adds an onlink route to a CIDR, with the CIDR's first address as the gateway.</summary>
    public static void AddRangeRoute(this NetlinkSocket socket, IPNetwork range, int link) =>
        socket.Add($"add a route to {range}", NewRoute, Create | Replace, RangeRoute(range, link));

    public static void RemoveRangeRoute(this NetlinkSocket socket, IPNetwork range, int link) =>
        socket.Add($"remove the route to {range}", DeleteRoute, 0, RangeRoute(range, link));

    /// <summary>Adds or removes a <c>local</c> route, which makes all addresses of a CIDR local to the host.</summary>
    public static void SetLocalRoute(this NetlinkSocket socket, IPNetwork range, bool isLocal)
    {
        const byte localTable = 255, staticProtocol = 4, hostScope = 254, local = 2;
        byte[] route = [Ipv4, (byte)range.PrefixLength, 0, 0, localTable, staticProtocol, hostScope, local];
        socket.Add($"change the local route to {range}", isLocal ? NewRoute : DeleteRoute,
            isLocal ? Create | Replace : 0,
            new NetlinkMessage([.. route, 0, 0, 0, 0])
                .Put(1, range.BaseAddress.GetAddressBytes()).PutInt32(4, LoopbackLink));
    }

    /// <summary>Changes a link's MAC address, which flushes its neighbor entries.</summary>
    public static void SetLinkAddress(this NetlinkSocket socket, int link, byte[] address) =>
        socket.Add($"set the address of link {link}", NewLink, 0, new NetlinkMessage(Link(link)).Put(1, address));

    /// <summary>Returns the index of a link in the socket's namespace. Sends the batch.</summary>
    public static int IndexOf(this NetlinkSocket socket, string name) => BitConverter.ToInt32(socket.ReadLink(name), 4);

    /// <summary>Returns a link's MTU, or 0 if it is gone. .NET has none for a link without a MAC address.</summary>
    public static int MtuOf(this NetlinkSocket socket, string name)
    {
        const int headerBytes = 16, mtu = 4;
        try
        {
            return BitConverter.ToInt32(NetlinkAttributes.Find(socket.ReadLink(name).AsSpan(headerBytes), mtu));
        }
        catch (NetlinkException)
        {
            return 0;
        }
    }

    public const int LoopbackLink = 1;

    public static void SetUp(this NetlinkSocket socket, int link)
    {
        const int up = 1;
        socket.Add($"set link {link} up", NewLink, 0, new(Link(link, up)));
    }

    public static void RemoveLink(this NetlinkSocket socket, string name) =>
        socket.Add($"remove link {name}", DeleteLink, 0, new NetlinkMessage(Link(0)).PutString(3, name));

    public static void AddAddress(this NetlinkSocket socket, int link, IPAddress address)
    {
        var bytes = address.GetAddressBytes();
        socket.Add($"add address {address}", NewAddress, Create | Replace,
            new NetlinkMessage([Ipv4, AddressBits, 0, 0, .. BitConverter.GetBytes(link)]).Put(2, bytes).Put(1, bytes));
    }

    /// <summary>Removes an address from the links that have it without a subnet. Sends the batch.</summary>
    public static void RemoveSingleAddress(this NetlinkSocket socket, IPAddress address)
    {
        const int deleteAddress = 21;
        foreach (var reply in DumpAddresses(socket))
        {
            if (reply[1] != AddressBits || !address.Equals(LocalAddressOf(reply))) continue;
            socket.Add($"remove address {address}", deleteAddress, 0, new NetlinkMessage(reply));
            socket.Send();
        }
    }

    /// <summary>Adds a link-scope route to a single address.</summary>
    /// <param name="isExclusive">Whether to fail if the route already exists.</param>
    public static void AddRoute(this NetlinkSocket socket, IPAddress to, int link, bool isExclusive = false)
    {
        const byte linkScope = 253;
        socket.Add($"add a route to {to}", NewRoute, Create | (isExclusive ? Exclusive : Replace),
            new NetlinkMessage(Route(AddressBits, linkScope)).Put(1, to.GetAddressBytes()).PutInt32(4, link));
    }

    public static void AddDefaultRoute(this NetlinkSocket socket, IPAddress gateway, int link) =>
        socket.Add("add a default route", NewRoute, Create | Replace,
            new NetlinkMessage(Route(0, 0)).Put(5, gateway.GetAddressBytes()).PutInt32(4, link));

    /// <summary>Adds a permanent neighbor entry, so that no ARP request is needed.</summary>
    public static void AddNeighbor(
        this NetlinkSocket socket, int link, IPAddress address, ReadOnlySpan<byte> linkAddress)
    {
        socket.Add($"add neighbor {address}", NewNeighbor, Create | Replace,
            new NetlinkMessage([Ipv4, 0, 0, 0, .. BitConverter.GetBytes(link), Permanent, 0, 0, 0])
                .Put(1, address.GetAddressBytes()).Put(2, linkAddress));
    }

    private static byte[] ReadLink(this NetlinkSocket socket, string name)
    {
        const int getLink = 18;
        socket.Add($"read link {name}", getLink, 0, new NetlinkMessage(Link(0)).PutString(3, name));
        return socket.Send()[0];
    }

    private static byte[] Link(int index, int flags = 0) =>
        [0, 0, 0, 0, .. BitConverter.GetBytes(index), .. BitConverter.GetBytes(flags), .. BitConverter.GetBytes(flags)];

    private static NetlinkMessage RangeRoute(IPNetwork range, int link)
    {
        const byte isOnLink = 4;
        var first = range.BaseAddress.GetAddressBytes();
        return new NetlinkMessage(Route(range.PrefixLength, 0, isOnLink)).Put(1, first).Put(5, first).PutInt32(4, link);
    }

    private static byte[] Route(int bits, byte scope, byte flags = 0)
    {
        const byte mainTable = 254, staticProtocol = 4, unicast = 1;
        return [Ipv4, (byte)bits, 0, 0, mainTable, staticProtocol, scope, unicast, flags, 0, 0, 0];
    }

    private static List<byte[]> DumpAddresses(NetlinkSocket socket)
    {
        const int getAddress = 22, dump = 0x300;
        socket.Add("list addresses", getAddress, dump, new NetlinkMessage([Ipv4, 0, 0, 0, 0, 0, 0, 0]));
        return socket.Send();
    }

    private static IPAddress? LocalAddressOf(byte[] reply)
    {
        const int headerBytes = 8, local = 2;
        var bytes = NetlinkAttributes.Find(reply.AsSpan(headerBytes), local);
        return bytes.IsEmpty ? null : new IPAddress(bytes);
    }
}
