using System.Buffers.Binary;
using System.Net;

namespace ControlPlane.Agent.Networking.Netlink;

/// <summary>Aborts other processes' TCP connections, as <c>ss --kill</c> does. See sock_diag(7).</summary>
internal static class SocketMessages
{
    private const int ListByFamily = 20, Destroy = 21, Dump = 0x300;
    private const byte Ipv4 = 2, Ipv6 = 10, Tcp = 6;

    // ESTABLISHED, FIN_WAIT1, FIN_WAIT2 and CLOSE_WAIT.
    private const int OpenStates = 1 << 1 | 1 << 4 | 1 << 5 | 1 << 8;

    // The position and the layout of inet_diag_sockid in a reply.
    private const int IdAt = 4, IdBytes = 48;
    private const int LocalPortAt = 0, RemotePortAt = 2, LocalAddressAt = 4, RemoteAddressAt = 20;

    /// <summary>Makes the owners' calls fail with <c>ECONNABORTED</c>, and returns the number of sockets.</summary>
    /// <exception cref="NetlinkException">The kernel may lack <c>CONFIG_INET_DIAG_DESTROY</c>.</exception>
    public static int Abort(this NetlinkSocket socket, IReadOnlySet<(IPEndPoint Local, IPEndPoint Remote)> connections)
    {
        var count = 0;

        // Java and .NET reach IPv4 addresses through IPv6 sockets.
        foreach (var family in (byte[])[Ipv4, Ipv6])
        {
            socket.Add("list sockets", ListByFamily, Dump, RequestFor(family, new byte[IdBytes]));
            foreach (var id in socket.Send().Select(reply => reply[IdAt..(IdAt + IdBytes)]))
            {
                var local = EndpointOf(family, id, LocalAddressAt, LocalPortAt);
                var remote = EndpointOf(family, id, RemoteAddressAt, RemotePortAt);
                if (connections.Contains((local, remote)) && TryDestroy(socket, family, id)) count++;
            }
        }

        return count;
    }

    // The ID includes the socket's cookie, so a successor with the same ports is safe.
    private static bool TryDestroy(NetlinkSocket socket, byte family, byte[] id)
    {
        socket.Add("destroy a socket", Destroy, 0, RequestFor(family, id));
        try
        {
            socket.Send();
            return true;
        }
        catch (NetlinkException closed) when (closed.IsNotFound)
        {
            return false;
        }
    }

    private static NetlinkMessage RequestFor(byte family, byte[] id) =>
        new([family, Tcp, 0, 0, .. BitConverter.GetBytes(OpenStates), .. id]);

    private static IPEndPoint EndpointOf(byte family, byte[] id, int addressAt, int portAt)
    {
        var address = new IPAddress(id.AsSpan(addressAt, family == Ipv4 ? 4 : 16));
        var port = BinaryPrimitives.ReadUInt16BigEndian(id.AsSpan(portAt));
        return new(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, port);
    }
}
