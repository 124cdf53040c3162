using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Sockets;

namespace ControlPlane.Agent.Networks;

/// <summary>Does the work of one <see cref="Forward"/> without the kernel's rules: it listens, and copies TCP or UDP to
/// a target and back.</summary>
internal sealed class PortRelay : IAsyncDisposable
{
    // Each costs the agent one or two descriptors and a buffer. More clients are turned away.
    private const int ClientsMax = 4096;
    private const int DatagramSizeMaxBytes = 65_535;

    // A sender of datagrams keeps its target until both have been silent so long.
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    private readonly Socket _listener;
    private readonly ConcurrentDictionary<EndPoint, Flow> _senders = [];
    private readonly SocketSeats _seats;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _serving;
    private byte[]? _datagram;

    /// <exception cref="SocketException">Another program has the port.</exception>
    public PortRelay(Forward forward, TimeProvider time)
    {
        (Forward, _seats) = (forward, new(ClientsMax, time, _stopping.Token));
        var isTcp = forward.Protocol == Forward.Tcp;
        _listener = new(AddressFamily.InterNetwork, isTcp ? SocketType.Stream : SocketType.Dgram, default);
        try
        {
            // Connections of the last agent may still be closing.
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

    /// <summary>May be replaced by one with other targets. Connections keep theirs; a UDP client moves when its target
    /// is gone.</summary>
    public Forward Forward { get; set; }

    /// <summary>Frees the port before it returns, and completes when all clients are gone.</summary>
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
            // Ends the other direction too.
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
            // A flow that is replaced here ends by its own timeout.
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
                // Each question for a name comes from a new port: thousands may wait here, and hold no buffer.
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
