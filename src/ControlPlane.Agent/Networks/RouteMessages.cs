using System.Net;

namespace ControlPlane.Agent.Networks;

/// <summary>Messages about links, their addresses and neighbours, and routes.</summary>
internal static class RouteMessages
{
    private const int NewLink = 16, DeleteLink = 17, NewAddress = 20;
    private const int NewRoute = 24, DeleteRoute = 25, NewNeighbour = 28;
    private const int Create = 0x400, Replace = 0x100, OnlyNew = 0x200;
    private const byte Ipv4 = 2, Permanent = 0x80;
    private const int AddressBits = 32;

    /// <summary>Adds a pair of links: what enters one leaves the other. Both are down.</summary>
    /// <param name="name">The end in this network.</param>
    /// <param name="network">An open network for the other end, which there has the number 2 and the name
    /// <c>eth0</c>.</param>
    /// <param name="packetSizeMaxBytes">The MTU of both.</param>
    public static void AddPair(this NetlinkSocket socket, string name, ReadOnlySpan<byte> address, int network,
        ReadOnlySpan<byte> otherAddress, int packetSizeMaxBytes)
    {
        var (own, other) = (address.ToArray(), otherAddress.ToArray());
        socket.Add($"make link {name}", NewLink, Create | OnlyNew, new NetlinkMessage(Link(0))
            .Text(3, name).Put(1, own).Number(4, packetSizeMaxBytes)
            .Nest(18, kind => kind.Text(1, "veth").Nest(2, data => data.Nest(1, peer => peer.Fixed(Link(PodLink))
                .Text(3, "eth0").Put(1, other).Number(4, packetSizeMaxBytes).Number(28, network)))));
    }

    /// <summary>Adds a VXLAN link that learns nothing by itself. It is down.</summary>
    public static void AddTunnel(
        this NetlinkSocket socket, string name, byte[] address, int networkId, int port, int packetSizeMaxBytes)
    {
        const int id = 1, learning = 7, udpPort = 15;
        socket.Add($"make VXLAN link {name}", NewLink, Create | OnlyNew, new NetlinkMessage(Link(0))
            .Text(3, name).Put(1, address).Number(4, packetSizeMaxBytes)
            .Nest(18, kind => kind.Text(1, "vxlan").Nest(2, data =>
                data.Number(id, networkId).Put(learning, 0).Put(udpPort, (byte)(port >> 8), (byte)port))));
    }

    /// <summary>Says to which machine a VXLAN link sends the packets for a link address.</summary>
    public static void AddTunnelEnd(this NetlinkSocket socket, int link, byte[] linkAddress, IPAddress machine)
    {
        const byte bridge = 7, ofLinkItself = 2;
        socket.Add($"add a tunnel to {machine}", NewNeighbour, Create | Replace,
            new NetlinkMessage([bridge, 0, 0, 0, .. BitConverter.GetBytes(link), Permanent, 0, ofLinkItself, 0])
                .Put(1, machine.GetAddressBytes()).Put(2, linkAddress));
    }

    /// <summary>Adds a route to a range by its first address, which is a neighbour on the link.</summary>
    public static void AddRangeRoute(this NetlinkSocket socket, IPNetwork range, int link) =>
        socket.Add($"add a route to {range}", NewRoute, Create | Replace, RangeRoute(range, link));

    public static void RemoveRangeRoute(this NetlinkSocket socket, IPNetwork range, int link) =>
        socket.Add($"remove the route to {range}", DeleteRoute, 0, RangeRoute(range, link));

    /// <summary>Makes all addresses of a range the machine's own, or ends that.</summary>
    public static void SetOwnRange(this NetlinkSocket socket, IPNetwork range, bool isOwn)
    {
        const byte localTable = 255, madeByAdministrator = 4, hostScope = 254, local = 2;
        byte[] route = [Ipv4, (byte)range.PrefixLength, 0, 0, localTable, madeByAdministrator, hostScope, local];
        socket.Add($"change the local route to {range}", isOwn ? NewRoute : DeleteRoute, isOwn ? Create | Replace : 0,
            new NetlinkMessage([.. route, 0, 0, 0, 0])
                .Put(1, range.BaseAddress.GetAddressBytes()).Number(4, LoopbackLink));
    }

    /// <summary>Changes the address of a link. The kernel forgets the link's neighbours.</summary>
    public static void SetLinkAddress(this NetlinkSocket socket, int link, byte[] address) =>
        socket.Add($"set the address of link {link}", NewLink, 0, new NetlinkMessage(Link(link)).Put(1, address));

    /// <summary>The number of a pod's own link, in its network.</summary>
    public const int PodLink = 2;

    public const int LoopbackLink = 1;

    public static void SetUp(this NetlinkSocket socket, int link)
    {
        const int up = 1;
        socket.Add($"set link {link} up", NewLink, 0, new(Link(link, up)));
    }

    public static void RemoveLink(this NetlinkSocket socket, string name) =>
        socket.Add($"remove link {name}", DeleteLink, 0, new NetlinkMessage(Link(0)).Text(3, name));

    public static void AddAddress(this NetlinkSocket socket, int link, IPAddress address)
    {
        var bytes = address.GetAddressBytes();
        socket.Add($"add address {address}", NewAddress, Create | Replace,
            new NetlinkMessage([Ipv4, AddressBits, 0, 0, .. BitConverter.GetBytes(link)]).Put(2, bytes).Put(1, bytes));
    }

    /// <summary>Adds a route to one address that is on a link itself.</summary>
    /// <param name="isOnlyNew">Refuse it when there is one already.</param>
    public static void AddRoute(this NetlinkSocket socket, IPAddress to, int link, bool isOnlyNew = false)
    {
        const byte linkScope = 253;
        socket.Add($"add a route to {to}", NewRoute, Create | (isOnlyNew ? OnlyNew : Replace),
            new NetlinkMessage(Route(AddressBits, linkScope)).Put(1, to.GetAddressBytes()).Number(4, link));
    }

    public static void AddDefaultRoute(this NetlinkSocket socket, IPAddress gateway, int link) =>
        socket.Add("add a default route", NewRoute, Create | Replace,
            new NetlinkMessage(Route(0, 0)).Put(5, gateway.GetAddressBytes()).Number(4, link));

    /// <summary>Says once and for all which machine has an address, so that none is asked.</summary>
    public static void AddNeighbour(
        this NetlinkSocket socket, int link, IPAddress address, ReadOnlySpan<byte> linkAddress)
    {
        socket.Add($"add neighbour {address}", NewNeighbour, Create | Replace,
            new NetlinkMessage([Ipv4, 0, 0, 0, .. BitConverter.GetBytes(link), Permanent, 0, 0, 0])
                .Put(1, address.GetAddressBytes()).Put(2, linkAddress));
    }

    private static byte[] Link(int index, int flags = 0) =>
        [0, 0, 0, 0, .. BitConverter.GetBytes(index), .. BitConverter.GetBytes(flags), .. BitConverter.GetBytes(flags)];

    private static NetlinkMessage RangeRoute(IPNetwork range, int link)
    {
        const byte isOnLink = 4;
        var first = range.BaseAddress.GetAddressBytes();
        return new NetlinkMessage(Route(range.PrefixLength, 0, isOnLink)).Put(1, first).Put(5, first).Number(4, link);
    }

    private static byte[] Route(int bits, byte scope, byte flags = 0)
    {
        const byte mainTable = 254, madeByAdministrator = 4, unicast = 1;
        return [Ipv4, (byte)bits, 0, 0, mainTable, madeByAdministrator, scope, unicast, flags, 0, 0, 0];
    }
}
