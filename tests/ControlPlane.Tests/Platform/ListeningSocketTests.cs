using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Platform;

public sealed class ListeningSocketTests
{
    // F_DUPFD_CLOEXEC.
    private const int Duplicate = 1030;

    private readonly IPEndPoint _address = new(IPAddress.Loopback, Scratch.FreePorts(1)[0]);

    [Fact]
    public void The_port_is_free_while_a_copy_of_the_descriptor_is_open()
    {
        using var first = PortGuard.Bind(_address, SocketType.Stream);
        first.Listen();
        using var copy = new SafeSocketHandle(Fcntl((int)first.Handle, Duplicate, 0), ownsHandle: true);
        Assert.False(copy.IsInvalid);

        ListeningSocket.Close(first);

        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        var refusal = Assert.Throws<SocketException>(() => client.Connect(_address));
        Assert.Equal(SocketError.ConnectionRefused, refusal.SocketErrorCode);
        using var second = PortGuard.Bind(_address, SocketType.Stream);
        second.Listen();
    }

    [Fact]
    public void A_socket_that_does_not_listen_is_closed_too()
    {
        using var socket = PortGuard.Bind(_address, SocketType.Stream);

        ListeningSocket.Close(socket);

        Assert.True(socket.SafeHandle.IsClosed);
    }

    [DllImport("libc", EntryPoint = "fcntl")]
    private static extern int Fcntl(int descriptor, int command, int argument);
}
