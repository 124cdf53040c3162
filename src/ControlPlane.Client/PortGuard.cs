using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Client;

/// <summary>Decides whether a listener may take a port. Not thread-safe.</summary>
[Obsolete("This is a detail of the agent, and is kept only for compatibility.")]
public sealed class PortGuard(TimeProvider time)
{
    private readonly Platform.PortGuard _guard = new(time);

    /// <summary>Returns why a port cannot be taken now, or null. Call it every few seconds while waiting.</summary>
    public string? Check(IPEndPoint endpoint, SocketType type) => _guard.Check(endpoint, type);
}
