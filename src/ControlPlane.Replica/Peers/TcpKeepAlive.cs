using System.Buffers.Binary;
using System.Net.Sockets;

namespace ControlPlane.Replica.Peers;

/// <summary>
/// Configures TCP keepalive and <c>TCP_USER_TIMEOUT</c> to detect a dead peer. With the kernel defaults, its
/// connections would stay open for 15 minutes.
/// </summary>
internal static class TcpKeepAlive
{
    private const int IdleSeconds = 5;
    private const int ProbeSeconds = 1;
    private const int ProbeCount = 5;

    // Linux only: the maximum time that sent data may remain unacknowledged (TCP_USER_TIMEOUT in tcp(7)).
    private const int TcpLevel = 6;
    private const int UserTimeoutOption = 18;
    private const int UserTimeoutMilliseconds = 10_000;

    public static void Apply(Socket socket)
    {
        socket.NoDelay = true;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, IdleSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, ProbeSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, ProbeCount);
        if (!OperatingSystem.IsLinux()) return;
        Span<byte> timeout = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(timeout, UserTimeoutMilliseconds);
        socket.SetRawSocketOption(TcpLevel, UserTimeoutOption, timeout);
    }
}
