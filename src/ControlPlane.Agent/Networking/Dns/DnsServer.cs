using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>
/// Serves DNS over UDP and TCP on a loopback port. An nftables rule redirects port 53 to it, so it does not conflict
/// with a DNS server on the host.
/// </summary>
internal sealed class DnsServer : IAsyncDisposable
{
    // Limits concurrent queries and connections, since each can hold a socket. Local queries release their slot
    // quickly.
    private const int ConcurrencyMax = 512;

    private static readonly TimeSpan ConnectionTimeMax = TimeSpan.FromSeconds(10);

    private readonly ClusterResolver _resolver;
    private readonly Socket _datagrams;
    private readonly Socket _connections;
    private readonly ConnectionLimiter _limiter;

    /// <param name="udpPort">
    /// The preferred port, or 0 for any. Another is used if it is taken, and likewise for TCP.
    /// </param>
    public DnsServer(ClusterResolver resolver, int udpPort, int tcpPort, TimeProvider time, ILogger logger)
    {
        _resolver = resolver;
        _limiter = new("dns-server", ConcurrencyMax, time, logger);
        _datagrams = Bind(SocketType.Dgram, ProtocolType.Udp, udpPort);
        _connections = Bind(SocketType.Stream, ProtocolType.Tcp, tcpPort);
        _connections.Listen();
        Udp = (IPEndPoint)_datagrams.LocalEndPoint!;
        Tcp = (IPEndPoint)_connections.LocalEndPoint!;
        _limiter.StartAccepting(ReceiveDatagramAsync);
        _limiter.StartAccepting(AcceptConnectionAsync);
    }

    public IPEndPoint Udp { get; }

    public IPEndPoint Tcp { get; }

    public async ValueTask DisposeAsync()
    {
        await _limiter.DisposeAsync();
        _datagrams.Dispose();
        ListeningSocket.Close(_connections);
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

    private async Task ReceiveDatagramAsync()
    {
        var buffer = new byte[DnsQuery.DatagramSizeMaxBytes];
        var received = await _datagrams.ReceiveFromAsync(buffer, Udp, _limiter.Stopping);
        // Drop the query if the limit is reached. The client retries.
        _limiter.TryServe(async () =>
        {
            var response = await _resolver.ResolveAsync(
                buffer[..received.ReceivedBytes], isTcp: false, _limiter.Stopping);
            if (response is null) return;
            await _datagrams.SendToAsync(response, received.RemoteEndPoint, _limiter.Stopping);
        });
    }

    private async Task AcceptConnectionAsync()
    {
        var client = await _connections.AcceptAsync(_limiter.Stopping);

        // Reserve half of the slots for UDP, so that idle connections cannot starve it.
        if (_limiter.FreeCount <= ConcurrencyMax / 2 || !_limiter.TryServe(() => ServeConnectionAsync(client)))
        {
            client.Dispose();
        }
    }

    private async Task ServeConnectionAsync(Socket client)
    {
        await using var stream = new NetworkStream(client, ownsSocket: true);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(_limiter.Stopping);
        deadline.CancelAfter(ConnectionTimeMax);
        while (await _resolver.ResolveAsync(
            await DnsTcpFraming.ReadAsync(stream, deadline.Token), isTcp: true, deadline.Token)
            is { } response)
        {
            await DnsTcpFraming.WriteAsync(stream, response, deadline.Token);
        }
    }
}
