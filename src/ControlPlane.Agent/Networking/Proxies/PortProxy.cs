using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Nftables;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Proxies;

/// <summary>A userspace TCP or UDP proxy that implements one <see cref="Rule"/> without nftables.</summary>
internal sealed class PortProxy : IAsyncDisposable
{
    public const string TaskName = "port-proxy";

    // Each client costs one or two descriptors and a buffer. Further clients are rejected.
    private const int ClientsMax = 4096;
    private const int DatagramSizeMaxBytes = 65_535;

    // A UDP client keeps its target until the flow has been idle for this long.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    private readonly Socket _listener;
    private readonly ConcurrentDictionary<EndPoint, Flow> _flows = [];
    private readonly ConnectionLimiter _limiter;
    private byte[]? _datagram;

    /// <exception cref="SocketException">The port is in use.</exception>
    public PortProxy(DnatRule forward, TimeProvider time, ILogger logger)
    {
        Rule = forward;
        _limiter = new(TaskName, ClientsMax, time, logger);
        var isTcp = forward.Protocol == DnatRule.Tcp;
        _listener = new(AddressFamily.InterNetwork, isTcp ? SocketType.Stream : SocketType.Dgram, default);
        try
        {
            // SO_REUSEADDR: connections of the previous agent may still be closing.
            const int ofSocket = 1, reuseAddress = 2;
            if (isTcp) _listener.SetRawSocketOption(ofSocket, reuseAddress, BitConverter.GetBytes(1));
            _listener.Bind(new IPEndPoint(forward.Address ?? IPAddress.Any, forward.Port));
            if (isTcp) _listener.Listen();
        }
        catch (SocketException)
        {
            _listener.Dispose();
            throw;
        }

        _limiter.StartAccepting(isTcp ? AcceptConnectionAsync : ReceiveDatagramAsync);
    }

    /// <summary>
    /// The rule, which can be replaced to change the targets. Existing connections keep their target; a UDP client
    /// moves if its target is removed.
    /// </summary>
    public DnatRule Rule { get; set; }

    /// <summary>Releases the port synchronously, then waits for all client connections to close.</summary>
    public async ValueTask DisposeAsync()
    {
        var closing = _limiter.DisposeAsync();
        if (_listener.SocketType == SocketType.Stream) ListeningSocket.Close(_listener);
        else _listener.Dispose();
        await closing;
    }

    private async Task AcceptConnectionAsync()
    {
        var client = await _listener.AcceptAsync(_limiter.Stopping);
        if (ChooseTarget(client.RemoteEndPoint!) is not { } target
            || !_limiter.TryServe(() => ConnectAsync(client, target))) client.Dispose();
    }

    private async Task ConnectAsync(Socket accepted, IPEndPoint target)
    {
        using var client = accepted;
        using var server = await PodNetwork.ConnectAsync(null, target, _limiter.Stopping);
        client.NoDelay = server.NoDelay = true;
        await Task.WhenAll(CopyAsync(client, server), CopyAsync(server, client));

        async Task CopyAsync(Socket from, Socket to)
        {
            var isClean = await ConnectionLimiter.TryAsync(async () =>
            {
                await new NetworkStream(from).CopyToAsync(new NetworkStream(to), _limiter.Stopping);
                to.Shutdown(SocketShutdown.Send);
            });
            // Abort the other direction too.
            if (!isClean) to.Dispose();
        }
    }

    private async Task ReceiveDatagramAsync()
    {
        _datagram ??= new byte[DatagramSizeMaxBytes];
        var received = await _listener.ReceiveFromAsync(_datagram, _listener.LocalEndPoint!, _limiter.Stopping);
        if (!_flows.TryGetValue(received.RemoteEndPoint, out var sender)
            || !Rule.Targets.Contains(sender.Target) && !Rule.Draining.Contains(sender.Target))
        {
            // A flow that is replaced here expires through its idle timeout.
            if (ChooseTarget(received.RemoteEndPoint) is not { } target || _limiter.FreeCount == 0) return;
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(target);
            _flows[received.RemoteEndPoint] = sender =
                new(target, socket, CancellationTokenSource.CreateLinkedTokenSource(_limiter.Stopping));
            _limiter.TryServe(() => RelayRepliesAsync(received.RemoteEndPoint, sender));
        }

        sender.Idle.CancelAfter(IdleTimeout);
        await sender.ToTarget.SendAsync(_datagram.AsMemory(0, received.ReceivedBytes), _limiter.Stopping);
    }

    private async Task RelayRepliesAsync(EndPoint sender, Flow flow)
    {
        var (_, target, idle) = flow;
        try
        {
            while (true)
            {
                // Peek first to avoid holding a buffer: each DNS query uses a new port, so thousands of flows can wait
                // here.
                await target.ReceiveAsync(new byte[1], SocketFlags.Peek, idle.Token);
                var response = new byte[Math.Max(1, target.Available)];
                await _listener.SendToAsync(response.AsMemory(0, target.Receive(response)), sender, idle.Token);
                idle.CancelAfter(IdleTimeout);
            }
        }
        finally
        {
            _flows.TryRemove(KeyValuePair.Create(sender, flow));
            target.Dispose();
            idle.Dispose();
        }
    }

    private IPEndPoint? ChooseTarget(EndPoint client) => Rule switch
    {
        { Targets.IsEmpty: true } => null,
        { Sources: { IsEmpty: false } sources }
            when !sources.Any(source => source.Contains(((IPEndPoint)client).Address)) => null,
        { IsSticky: true } sticky => sticky.TargetFor(((IPEndPoint)client).Address.GetAddressBytes()[^1]),
        { Targets: var targets } => targets[Random.Shared.Next(targets.Length)],
    };

    private sealed record Flow(IPEndPoint Target, Socket ToTarget, CancellationTokenSource Idle);
}
