using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Sockets;

namespace ControlPlane.Agent.Names;

/// <summary>
/// Serves DNS over UDP and TCP on a loopback port. An nftables rule redirects port 53 to it, so it does not conflict
/// with a DNS server on the host.
/// </summary>
internal sealed class NameServer : IAsyncDisposable
{
    // Limits concurrent queries and connections, since each can hold a socket. Local queries release their slot
    // quickly.
    private const int SeatCount = 512;

    private static readonly TimeSpan ConnectionTimeMax = TimeSpan.FromSeconds(10);

    private readonly NameResolver _resolver;
    private readonly Socket _datagrams;
    private readonly Socket _connections;
    private readonly SocketSeats _seats;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _serving;

    /// <param name="udpPort">
    /// The preferred port, or 0 for any. Another is used if it is taken, and likewise for TCP.
    /// </param>
    public NameServer(NameResolver resolver, int udpPort, int tcpPort, TimeProvider time)
    {
        _resolver = resolver;
        _seats = new(SeatCount, time, _stopping.Token);
        _datagrams = Bind(SocketType.Dgram, ProtocolType.Udp, udpPort);
        _connections = Bind(SocketType.Stream, ProtocolType.Tcp, tcpPort);
        _connections.Listen();
        (Udp, Tcp) = ((IPEndPoint)_datagrams.LocalEndPoint!, (IPEndPoint)_connections.LocalEndPoint!);
        _serving = Task.WhenAll(_seats.RepeatAsync(TakeDatagramAsync), _seats.RepeatAsync(TakeConnectionAsync));
    }

    public IPEndPoint Udp { get; }

    public IPEndPoint Tcp { get; }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _serving;
        await _seats.CloseAsync();
        _datagrams.Dispose();
        _connections.Dispose();
        _stopping.Dispose();
    }

    private static Socket Bind(SocketType type, ProtocolType protocol, int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, type, protocol);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        }
        catch (SocketException) when (port != 0)
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        }

        return socket;
    }

    private async Task TakeDatagramAsync()
    {
        var buffer = new byte[NameQuestion.DatagramSizeMaxBytes];
        var came = await _datagrams.ReceiveFromAsync(buffer, Udp, _stopping.Token);
        // Drop the query if the limit is reached. The client retries.
        _seats.TryServe(async () =>
        {
            var answer = await _resolver.AnswerAsync(buffer[..came.ReceivedBytes], isTcp: false, _stopping.Token);
            if (answer is not null) await _datagrams.SendToAsync(answer, came.RemoteEndPoint, _stopping.Token);
        });
    }

    private async Task TakeConnectionAsync()
    {
        var client = await _connections.AcceptAsync(_stopping.Token);

        // Reserve half of the slots for UDP, so that idle connections cannot starve it.
        if (_seats.FreeCount <= SeatCount / 2 || !_seats.TryServe(() => ConverseAsync(client))) client.Dispose();
    }

    private async Task ConverseAsync(Socket client)
    {
        await using var stream = new NetworkStream(client, ownsSocket: true);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        ending.CancelAfter(ConnectionTimeMax);
        while (await _resolver.AnswerAsync(await NameFrames.ReadAsync(stream, ending.Token), isTcp: true, ending.Token)
            is { } answer)
        {
            await NameFrames.WriteAsync(stream, answer, ending.Token);
        }
    }
}
