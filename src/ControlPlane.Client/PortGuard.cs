using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Client;

/// <summary>
/// Decides whether a listener may take a port. A port that another process has used must first stay free for a while,
/// so that the process does not lose it by restarting. Not thread-safe.
/// </summary>
public sealed class PortGuard(TimeProvider time)
{
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(30);

    private readonly Dictionary<(IPEndPoint, SocketType), long> _lastInUse = [];

    /// <summary>Returns why a port cannot be taken now, or null. Call it every few seconds while waiting.</summary>
    public string? Check(IPEndPoint endpoint, SocketType type)
    {
        try
        {
            using var trial = new Socket(endpoint.AddressFamily, type, ProtocolType.Unspecified);
            trial.Bind(endpoint);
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
