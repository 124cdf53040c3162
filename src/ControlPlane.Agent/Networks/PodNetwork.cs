using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Networks;

/// <summary>The network that the containers of one pod share.</summary>
/// <param name="File">Stands for the network as long as the pod has it: a process joins it by this file.</param>
internal sealed record PodNetwork(IPAddress Address, string File)
{
    /// <summary>The address at which the pod asks for names of the cluster. Null: there is none.</summary>
    public IPAddress? NameServer { get; init; }

    /// <summary>Opens a TCP connection from inside a network.</summary>
    /// <param name="network">Null: the machine's.</param>
    /// <exception cref="SocketException">Nothing listens there.</exception>
    /// <exception cref="IOException">The pod has ended.</exception>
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

    /// <summary>A socket for TCP that acts as one of the pod's programs would: it reaches their ports on
    /// loopback.</summary>
    /// <exception cref="IOException">The pod has ended.</exception>
    public Socket OpenSocket() => NetworkThread.Run(() =>
    {
        var network = FileCalls.Open(File, Native.OpenReadOnly);
        if (network < 0) throw new IOException($"the network of the pod is gone: {FileCalls.ErrorText(network)}");
        var entered = NetworkCalls.EnterNetwork(network);
        _ = Native.Close(network);
        if (entered < 0) throw new IOException($"enter the network of the pod: {FileCalls.ErrorText(entered)}");
        return new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    });
}
