using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Networking.Links;

/// <summary>The network namespace that a pod's containers share.</summary>
/// <param name="File">The bind-mounted namespace file, which processes use to join it.</param>
internal sealed record PodNetwork(IPAddress Address, string File)
{
    /// <summary>The address of the pod's cluster DNS server, or null if there is none.</summary>
    public IPAddress? NameServer { get; init; }

    /// <summary>Opens a TCP connection from inside a network namespace.</summary>
    /// <param name="network">Null for the host's namespace.</param>
    /// <exception cref="SocketException">The connection failed.</exception>
    /// <exception cref="IOException">The pod has terminated.</exception>
    public static async Task<Socket> ConnectAsync(
        PodNetwork? network, IPEndPoint target, CancellationToken cancellationToken)
    {
        var socket = network?.OpenSocket()
            ?? new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(target, cancellationToken);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Creates a TCP socket in the pod's namespace, from which the pod's loopback ports are reachable.
    /// </summary>
    /// <exception cref="IOException">The pod has terminated.</exception>
    public Socket OpenSocket() =>
        Inside(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));

    /// <summary>Runs a function in the pod's namespace.</summary>
    /// <exception cref="IOException">The pod has terminated.</exception>
    public T Inside<T>(Func<T> work) => NetworkThread.Run(() =>
    {
        var network = FileSyscalls.Open(File, Native.OpenReadOnly);
        if (network < 0)
        {
            throw new IOException($"open the pod's network namespace: {FileSyscalls.ErrorMessage(network)}");
        }

        var entered = NetworkSyscalls.EnterNetwork(network);
        _ = Native.Close(network);
        if (entered < 0)
        {
            throw new IOException($"join the pod's network namespace: {FileSyscalls.ErrorMessage(entered)}");
        }

        return work();
    });
}
