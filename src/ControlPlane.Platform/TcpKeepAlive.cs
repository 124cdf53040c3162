using System.Net.Sockets;

namespace ControlPlane.Platform;

/// <summary>Detects a dead peer. With the kernel's defaults, its connections stay open for 15 minutes.</summary>
internal static class TcpKeepAlive
{
    private const int ProbeCount = 5;

    // TCP_USER_TIMEOUT in tcp(7).
    private const int TcpLevel = 6, UserTimeoutOption = 18;

    /// <summary>Closes an idle connection after five unacknowledged probes. A slow reader is not affected.</summary>
    public static void Enable(Socket socket, int idleSeconds, int probeSeconds)
    {
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, idleSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, probeSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, ProbeCount);
    }

    /// <summary>
    /// Closes a connection after ten seconds of silence, also while data is unacknowledged on Linux. That includes a
    /// peer that does not read.
    /// </summary>
    public static void EnableWithUserTimeout(Socket socket)
    {
        const int timeoutMilliseconds = 10_000;
        Enable(socket, idleSeconds: 5, probeSeconds: 1);
        if (!OperatingSystem.IsLinux()) return;
        socket.SetRawSocketOption(TcpLevel, UserTimeoutOption, BitConverter.GetBytes(timeoutMilliseconds));
    }
}
