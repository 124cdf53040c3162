using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Sockets;

namespace ControlPlane.Agent.Networks;

/// <summary>A userspace TCP or UDP proxy that implements one <see cref="Forward"/> without nftables.</summary>
internal sealed class PortRelay : IAsyncDisposable
{
    // Each client costs one or two descriptors and a buffer. Further clients are rejected.
    private const int ClientsMax = 4096;
    private const int DatagramSizeMaxBytes = 65_535;

    // A UDP client keeps its target until the flow has been idle for this long.
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    private readonly Socket _listener;
    private readonly ConcurrentDictionary<EndPoint, Flow> _senders = [];
    private readonly SocketSeats _seats;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _serving;
    private byte[]? _datagram;

    /// <exception cref="SocketException">The port is in use.</exception>
    public PortRelay(Forward forward, TimeProvider time)
    {
        (Forward, _seats) = (forward, new(ClientsMax, time, _stopping.Token));
        var isTcp = forward.Protocol == Forward.Tcp;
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

        _serving = Task.Run(() => _seats.RepeatAsync(isTcp ? TakeConnectionAsync : TakeDatagramAsync));
    }

    /// <summary>
    /// The rule, which can be replaced to change the targets. Existing connections keep their target; a UDP client
    /// moves if its target is removed.
    /// </summary>
    public Forward Forward { get; set; }

    /// <summary>Releases the port synchronously, then waits for all client connections to close.</summary>
    public async ValueTask DisposeAsync()
    {
        _stopping.Cancel();
        _listener.Dispose();
        await _serving;
        await _seats.CloseAsync();
    }

    private async Task TakeConnectionAsync()
    {
        var client = await _listener.AcceptAsync(_stopping.Token);
        if (ChooseTarget(client.RemoteEndPoint!) is not { } target
            || !_seats.TryServe(() => ConnectAsync(client, target))) client.Dispose();
    }

    private async Task ConnectAsync(Socket accepted, IPEndPoint target)
    {
        using var client = accepted;
        using var server = await PodNetwork.ConnectAsync(null, target, _stopping.Token);
        client.NoDelay = server.NoDelay = true;
        await Task.WhenAll(CopyAsync(client, server), CopyAsync(server, client));

        async Task CopyAsync(Socket from, Socket to)
        {
            var isWhole = await SocketSeats.TryAsync(async () =>
            {
                await new NetworkStream(from).CopyToAsync(new NetworkStream(to), _stopping.Token);
                to.Shutdown(SocketShutdown.Send);
            });
            // Abort the other direction too.
            if (!isWhole) to.Dispose();
        }
    }

    private async Task TakeDatagramAsync()
    {
        _datagram ??= new byte[DatagramSizeMaxBytes];
        var came = await _listener.ReceiveFromAsync(_datagram, _listener.LocalEndPoint!, _stopping.Token);
        if (!_senders.TryGetValue(came.RemoteEndPoint, out var sender)
            || !Forward.Targets.Contains(sender.Target) && !Forward.Draining.Contains(sender.Target))
        {
            // A flow that is replaced here expires through its idle timeout.
            if (ChooseTarget(came.RemoteEndPoint) is not { } target || _seats.FreeCount == 0) return;
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(target);
            _senders[came.RemoteEndPoint] = sender =
                new(target, socket, CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token));
            _seats.TryServe(() => AnswerAsync(came.RemoteEndPoint, sender));
        }

        sender.Silence.CancelAfter(SilenceMax);
        await sender.ToTarget.SendAsync(_datagram.AsMemory(0, came.ReceivedBytes), _stopping.Token);
    }

    private async Task AnswerAsync(EndPoint sender, Flow flow)
    {
        var (_, target, silence) = flow;
        try
        {
            while (true)
            {
                // Peek first to avoid holding a buffer: each DNS query uses a new port, so thousands of flows can wait
                // here.
                await target.ReceiveAsync(new byte[1], SocketFlags.Peek, silence.Token);
                var answer = new byte[Math.Max(1, target.Available)];
                await _listener.SendToAsync(answer.AsMemory(0, target.Receive(answer)), sender, silence.Token);
                silence.CancelAfter(SilenceMax);
            }
        }
        finally
        {
            _senders.TryRemove(KeyValuePair.Create(sender, flow));
            target.Dispose();
            silence.Dispose();
        }
    }

    private IPEndPoint? ChooseTarget(EndPoint client) => Forward switch
    {
        { Targets.IsEmpty: true } => null,
        { IsSticky: true } sticky => sticky.TargetFor(((IPEndPoint)client).Address.GetAddressBytes()[^1]),
        { Targets: var targets } => targets[Random.Shared.Next(targets.Length)],
    };

    private sealed record Flow(IPEndPoint Target, Socket ToTarget, CancellationTokenSource Silence);
}
