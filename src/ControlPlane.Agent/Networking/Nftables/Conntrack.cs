using System.Buffers.Binary;
using System.Net;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>A conntrack entry of TCP or UDP over IPv4.</summary>
/// <param name="Destination">The address that the client used.</param>
/// <param name="Backend">The address after DNAT.</param>
/// <param name="Message">The kernel's description, which identifies the entry.</param>
internal sealed record Flow(byte Protocol, IPEndPoint Destination, IPEndPoint Backend, bool HasReply, byte[] Message)
{
    /// <summary>The client's address, before any masquerading.</summary>
    public IPEndPoint Source => Conntrack.SourceOf(Message);
}

/// <summary>Lists and deletes conntrack entries, on a netfilter socket.</summary>
internal static class Conntrack
{
    private const int Get = 1 << 8 | 1, Delete = 1 << 8 | 2, Dump = 0x300;
    private const int OriginalTuple = 1, ReplyTuple = 2, Status = 3, ProtocolInfo = 4, Zone = 18, StatusMask = 26;
    private const int Addresses = 1, Protocol = 2;
    private const uint SeenReply = 1 << 1, DestinationNat = 1 << 5;

    public static List<Flow> ListFlows(this NetlinkSocket socket) => List(socket, status: 0, mask: 0, out _);

    /// <summary>Lists the flows that have had no reply. From Linux 5.15 on, the kernel sends no others.</summary>
    /// <param name="isTranslated">Whether to list only those with DNAT.</param>
    /// <param name="receivedCount">The number of entries that the kernel sent.</param>
    public static List<Flow> ListUnansweredFlows(this NetlinkSocket socket, bool isTranslated, out int receivedCount)
    {
        var status = isTranslated ? DestinationNat : 0;
        return List(socket, status, status | SeenReply, out receivedCount);
    }

    /// <summary>Lists the TCP connections with DNAT that are established or half closed.</summary>
    /// <param name="receivedCount">The number of entries that the kernel sent.</param>
    public static List<Flow> ListOpenConnections(this NetlinkSocket socket, out int receivedCount) =>
        List(socket, DestinationNat | SeenReply, DestinationNat | SeenReply, out receivedCount).FindAll(IsOpen);

    public static IPEndPoint SourceOf(byte[] message) =>
        EndpointOf(NetlinkAttributes.OfNetfilter(message, OriginalTuple), isSource: true)!;

    public static void DeleteFlow(this NetlinkSocket socket, Flow flow)
    {
        // A request without a tuple would flush the whole table.
        var tuple = NetlinkAttributes.OfNetfilter(flow.Message, OriginalTuple).ToArray();
        Invariant.That(tuple.Length > 0);
        var request = NftablesBatch.Message().Nest(OriginalTuple, inner => inner.Fixed(tuple));
        if (NetlinkAttributes.OfNetfilter(flow.Message, Zone) is { Length: > 0 } zone) request.Put(Zone, zone);
        socket.Add("delete a conntrack entry", Delete, 0, request);
        try
        {
            socket.Send();
        }
        catch (NetlinkException expired) when (expired.IsNotFound)
        {
            // The flow expired after it was listed.
        }
    }

    private static List<Flow> List(NetlinkSocket socket, uint status, uint mask, out int receivedCount)
    {
        var request = NftablesBatch.Message();
        if (mask != 0) request.PutBigEndian(Status, status).PutBigEndian(StatusMask, mask);
        socket.Add("list conntrack entries", Get, Dump, request);
        var messages = socket.Send();
        receivedCount = messages.Count;
        return [.. messages.Where(message => (StatusOf(message) & mask) == status).Select(Parse).OfType<Flow>()];
    }

    private static bool IsOpen(Flow flow)
    {
        const byte established = 3, closeWait = 5;
        var tcp = NetlinkAttributes.Find(NetlinkAttributes.OfNetfilter(flow.Message, ProtocolInfo), 1);
        return NetlinkAttributes.Find(tcp, 1) is [>= established and <= closeWait];
    }

    private static uint StatusOf(byte[] message) =>
        BinaryPrimitives.ReadUInt32BigEndian(NetlinkAttributes.OfNetfilter(message, Status));

    private static Flow? Parse(byte[] message)
    {
        var original = NetlinkAttributes.OfNetfilter(message, OriginalTuple);
        var number = NetlinkAttributes.Find(NetlinkAttributes.Find(original, Protocol), 1);
        if (number is not [DnatRule.Tcp or DnatRule.Udp]) return null;
        var destination = EndpointOf(original, isSource: false);
        var backend = EndpointOf(NetlinkAttributes.OfNetfilter(message, ReplyTuple), isSource: true);
        if (destination is null || backend is null) return null;
        return new(number[0], destination, backend, (StatusOf(message) & SeenReply) != 0, message);
    }

    private static IPEndPoint? EndpointOf(ReadOnlySpan<byte> tuple, bool isSource)
    {
        var address = NetlinkAttributes.Find(NetlinkAttributes.Find(tuple, Addresses), isSource ? 1 : 2);
        var port = NetlinkAttributes.Find(NetlinkAttributes.Find(tuple, Protocol), isSource ? 2 : 3);
        return address.Length == 4 && port.Length == 2
            ? new(new IPAddress(address), BinaryPrimitives.ReadUInt16BigEndian(port)) : null;
    }
}
