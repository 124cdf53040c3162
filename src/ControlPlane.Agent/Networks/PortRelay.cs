using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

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

    // An agent that is out of descriptors must not spin.
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(20);

    private readonly Socket _listener;
    private readonly TimeProvider _time;
    private readonly ConcurrentDictionary<EndPoint, (Socket ToTarget, CancellationTokenSource Silence)> _senders = [];
    private readonly SemaphoreSlim _seats = new(ClientsMax);
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _serving;
    private byte[]? _datagram;

    /// <exception cref="SocketException">Another program has the port.</exception>
    public PortRelay(Forward forward, TimeProvider time)
    {
        (Forward, _time) = (forward, time);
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

        _serving = Task.Run(() => ServeAsync(isTcp ? TakeConnectionAsync : TakeDatagramAsync));
    }

    /// <summary>May be replaced by one with other targets; clients that are there keep theirs.</summary>
    public Forward Forward { get; set; }

    /// <summary>Frees the port before it returns, and completes when all clients are gone.</summary>
    public async ValueTask DisposeAsync()
    {
        _stopping.Cancel();
        _listener.Dispose();
        await _serving;
        for (var seat = 0; seat < ClientsMax; seat++) await _seats.WaitAsync();
    }

    private async Task ServeAsync(Func<Task> take)
    {
        while (!_stopping.IsCancellationRequested)
        {
            if (!await TryAsync(take)) await TryAsync(() => Task.Delay(FailurePause, _time, _stopping.Token));
        }
    }

    private async Task TakeConnectionAsync()
    {
        var client = await _listener.AcceptAsync(_stopping.Token);
        if (ChooseTarget() is { } target && _seats.Wait(0)) _ = InSeatAsync(() => ConnectAsync(client, target));
        else client.Dispose();
    }

    private async Task ConnectAsync(Socket accepted, IPEndPoint target)
    {
        using var client = accepted;
        using var server = await PodNetwork.ConnectAsync(null, target, _stopping.Token);
        client.NoDelay = server.NoDelay = true;
        await Task.WhenAll(CopyAsync(client, server), CopyAsync(server, client));

        async Task CopyAsync(Socket from, Socket to)
        {
            var isWhole = await TryAsync(async () =>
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
        if (!_senders.TryGetValue(came.RemoteEndPoint, out var sender))
        {
            if (ChooseTarget() is not { } target || _seats.CurrentCount == 0) return;
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(target);
            _seats.Wait();
            _senders[came.RemoteEndPoint] = sender =
                (socket, CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token));
            _ = InSeatAsync(() => AnswerAsync(came.RemoteEndPoint, sender.ToTarget, sender.Silence));
        }

        sender.Silence.CancelAfter(SilenceMax);
        await sender.ToTarget.SendAsync(_datagram.AsMemory(0, came.ReceivedBytes), _stopping.Token);
    }

    private async Task AnswerAsync(EndPoint sender, Socket target, CancellationTokenSource silence)
    {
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
            _senders.TryRemove(sender, out _);
            target.Dispose();
            silence.Dispose();
        }
    }

    private IPEndPoint? ChooseTarget() =>
        Forward.Targets is { IsEmpty: false } targets ? targets[Random.Shared.Next(targets.Length)] : null;

    private async Task InSeatAsync(Func<Task> work)
    {
        await TryAsync(work);
        _seats.Release();
    }

    /// <returns>False: one side has gone, or the relay stops.</returns>
    private static async Task<bool> TryAsync(Func<Task> work)
    {
        try
        {
            await work();
            return true;
        }
        catch (Exception end)
            when (end is SocketException or IOException or OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }
}
