using System.Net.Sockets;

namespace ControlPlane.Platform;

/// <summary>Closes a TCP listener so that its port can be used again at once.</summary>
internal static class ListeningSocket
{
    /// <summary>
    /// A child process has a copy of every descriptor until it executes its program, and that copy would keep
    /// listening. A shutdown stops all copies, so do not use this on a socket that was handed to another process.
    /// </summary>
    public static void Close(Socket listener)
    {
        try
        {
            listener.Shutdown(SocketShutdown.Both);
        }
        catch (SocketException error) when (error.SocketErrorCode == SocketError.NotConnected)
        {
            // It is not listening, or the system is not Linux.
        }

        listener.Dispose();
    }
}
