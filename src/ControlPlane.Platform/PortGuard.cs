using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Platform;

/// <summary>
/// Decides whether a listener may take a port. A port that another process has used must first stay free for a while,
/// so that the process does not lose it by restarting. Not thread-safe.
/// </summary>
internal sealed class PortGuard(TimeProvider time)
{
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(30);

    private readonly Dictionary<(IPEndPoint, SocketType), long> _lastInUse = [];

    /// <summary>
    /// Binds a socket as a listener does. .NET sets <c>SO_REUSEADDR</c> only if the protocol is given as TCP, and
    /// without it connections in TIME_WAIT would count as another process.
    /// </summary>
    /// <exception cref="SocketException">The address cannot be used.</exception>
    public static Socket Bind(IPEndPoint endpoint, SocketType type)
    {
        var socket = new Socket(
            endpoint.AddressFamily, type, type == SocketType.Stream ? ProtocolType.Tcp : ProtocolType.Udp);
        try
        {
            if (endpoint.Address.Equals(IPAddress.IPv6Any)) socket.DualMode = true;
            socket.Bind(endpoint);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Returns why a port cannot be taken now, or null. Call it every few seconds while waiting.</summary>
    public string? Check(IPEndPoint endpoint, SocketType type)
    {
        try
        {
            Bind(endpoint, type).Dispose();
        }
        catch (SocketException error) when (error.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            _lastInUse[(endpoint, type)] = time.GetTimestamp();
        }
        catch (SocketException error)
        {
            return $"cannot listen on {endpoint}: " + (error.SocketErrorCode == SocketError.AccessDenied
                ? "ports below 1024 need an agent that runs as root" : error.Message);
        }

        if (_lastInUse.TryGetValue((endpoint, type), out var seen) && time.GetElapsedTime(seen) < QuietPeriod)
        {
            return $"port {endpoint} is in use by another process, and is taken once it has been free for "
                + $"{QuietPeriod.TotalSeconds:0} s";
        }

        _lastInUse.Remove((endpoint, type));
        return null;
    }
}
