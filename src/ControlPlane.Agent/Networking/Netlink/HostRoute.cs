using System.Net;

namespace ControlPlane.Agent.Networking.Netlink;

/// <summary>One next hop of an IPv4 route.</summary>
/// <param name="Link">The index of the outgoing link.</param>
internal sealed record HostRoute(IPNetwork Destination, int Link, byte Table, byte Protocol, byte Type)
{
    private const int HeaderBytes = 12;

    public bool IsUnicast => Type == 1;

    /// <summary>Returns the routes of all tables. Sends the batch.</summary>
    public static List<HostRoute> List(NetlinkSocket socket)
    {
        const int getRoute = 26, dump = 0x300;
        const byte ipv4 = 2;
        socket.Add("list routes", getRoute, dump, new NetlinkMessage([ipv4, .. new byte[HeaderBytes - 1]]));
        return [.. socket.Send().Where(reply => reply.Length >= HeaderBytes).SelectMany(Read)];
    }

    private static List<HostRoute> Read(byte[] reply)
    {
        const int prefixLengthAt = 1, tableAt = 4, protocolAt = 5, typeAt = 7, destinationAttribute = 1;
        var attributes = reply.AsSpan(HeaderBytes);
        var bytes = NetlinkAttributes.Find(attributes, destinationAttribute);
        var address = bytes.IsEmpty ? IPAddress.Any : new IPAddress(bytes);
        var destination = new IPNetwork(address, reply[prefixLengthAt]);
        return LinksOf(attributes)
            .ConvertAll(link => new HostRoute(destination, link, reply[tableAt], reply[protocolAt], reply[typeAt]));
    }

    private static List<int> LinksOf(ReadOnlySpan<byte> attributes)
    {
        const int outputLink = 4, multipath = 9, hopHeaderBytes = 8, hopLinkAt = 4;
        var only = NetlinkAttributes.Find(attributes, outputLink);
        if (!only.IsEmpty) return [BitConverter.ToInt32(only)];

        // Each struct rtnexthop starts with its length.
        var links = new List<int>();
        var hops = NetlinkAttributes.Find(attributes, multipath);
        while (hops.Length >= hopHeaderBytes)
        {
            links.Add(BitConverter.ToInt32(hops[hopLinkAt..]));
            hops = hops[BitConverter.ToUInt16(hops)..];
        }

        return links;
    }
}
