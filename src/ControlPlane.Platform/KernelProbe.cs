using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Platform;

/// <summary>Checks whether another host's kernel responds, whatever its processes do.</summary>
internal static class KernelProbe
{
    // The discard port. A reset is as good a response as a connection, and unlike a ping it needs no privilege.
    public const int Port = 9;

    /// <summary>Sends one SYN to an IPv4 address. Returns false only if nothing comes back in time.</summary>
    public static async Task<bool> RespondsAsync(
        IPAddress peer, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Blocking = false;
        try
        {
            socket.Connect(peer, Port);
            return true;
        }
        catch (SocketException result)
        {
            // A local error proves nothing about the peer.
            if (result.SocketErrorCode is not (SocketError.WouldBlock or SocketError.InProgress)) return true;
        }

        // The kernel's state decides, so a process that gets no CPU time does not blame its peers.
        const int checkCount = 8;
        for (var check = 0; check < checkCount; check++)
        {
            await Task.Delay(timeout / checkCount, time, cancellationToken);
            if (socket.Poll(0, SelectMode.SelectWrite) || socket.Poll(0, SelectMode.SelectError)) return true;
        }

        return false;
    }
}
