using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;

namespace ControlPlane.Conformance.Machines;

/// <summary>A pod or a node, in whose network namespace the test opens sockets.</summary>
/// <param name="Namespace">Null for a node.</param>
internal sealed record PolicyEndpoint(string Name, string? Namespace, string Node, IPAddress Address, string NetnsFile)
    : IDisposable
{
    // They straddle a byte boundary, so that a range in the wrong byte order fails.
    public static readonly int[] Ports = [255, 256, 257];

    private readonly List<Socket> _listeners = [];

    /// <summary>The value of its only label that policies select.</summary>
    public string? Color { get; set; }

    /// <summary>The number of its TCP port named <c>web</c>.</summary>
    public int? WebPort { get; init; }

    /// <summary>Port 80 of this cluster IP leads to <see cref="WebPort"/>.</summary>
    public IPAddress? ClusterIP { get; init; }

    public void Listen()
    {
        foreach (var port in Ports)
        {
            var sockets = Open(["TCP", "UDP"]);
            _listeners.AddRange(sockets);
            sockets.ForEach(socket => socket.Bind(new IPEndPoint(Address, port)));
            sockets[0].Listen();
        }
    }

    /// <summary>Accepts the pending connections and echoes the pending datagrams.</summary>
    public void Respond()
    {
        var buffer = new byte[1];
        foreach (var listener in _listeners)
        {
            while (listener.Poll(0, SelectMode.SelectRead))
            {
                EndPoint sender = new IPEndPoint(0, 0);
                if (listener.SocketType == SocketType.Stream) listener.Accept().Dispose();
                else if (listener.ReceiveFrom(buffer, ref sender) > 0) listener.SendTo(buffer, sender);
            }
        }
    }

    public List<Socket> Open(IEnumerable<string> protocols) => NetworkThread.Run(() =>
    {
        var network = FileSyscalls.Open(NetnsFile, Native.OpenReadOnly);
        var entered = NetworkSyscalls.EnterNetwork(network);
        _ = Native.Close(network);
        if (entered < 0) throw new IOException($"cannot enter {NetnsFile}");
        return protocols.Select(protocol => new Socket(AddressFamily.InterNetwork,
            protocol == "TCP" ? SocketType.Stream : SocketType.Dgram, ProtocolType.Unspecified)).ToList();
    });

    public void Dispose() => _listeners.ForEach(listener => listener.Dispose());

    public override string ToString() => $"{Namespace}/{Name} ({Address}, {Color})";
}

/// <summary>A connection to try.</summary>
internal sealed record PolicyFlow(PolicyEndpoint From, PolicyEndpoint To, string Protocol, int Port, bool UsesService)
{
    /// <summary>Completes when the reply arrives, and never if a packet is dropped.</summary>
    public async Task ConnectAsync(Socket socket)
    {
        await socket.ConnectAsync(UsesService ? new IPEndPoint(To.ClusterIP!, 80) : new(To.Address, Port));
        if (Protocol == "TCP") return;
        socket.Send(new byte[1]);
        await socket.ReceiveAsync(new byte[1]);
    }
}
