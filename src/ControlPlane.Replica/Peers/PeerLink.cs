using System.Net.Sockets;
using System.Threading.Channels;
using ControlPlane.Raft;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Messages;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Peers;

/// <summary>
/// The outgoing connection to one peer, which reconnects with backoff. Messages are dropped while it is disconnected.
/// Raft tolerates that, and queued messages would be stale.
/// </summary>
internal sealed class PeerLink : IAsyncDisposable
{
    // Enough for one follower's in-flight appends and some responses. If a peer stops reading, messages are dropped
    // instead of exhausting memory.
    private const int QueueCountMax = 1024;

    // A ping, and half an election timeout without its acknowledgment, must fit into one election timeout.
    private const int PingTicks = 3;

    private const int BatchSizeBytes = 1 << 20;
    private const int BufferSizeBytes = 64 << 10;
    private static readonly TimeSpan BackOffBase = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan BackOffMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    // After a stable connection. The attempt reveals whether the peer has exited, and a failover waits for that.
    private static readonly TimeSpan FirstBackOff = TimeSpan.FromMilliseconds(3);

    private readonly Channel<PeerMessage> _queue = Channel.CreateBounded<PeerMessage>(
        new BoundedChannelOptions(QueueCountMax) { SingleReader = true, SingleWriter = true });

    private readonly ManualResetEventSlim _queued = new(false, spinCount: 0);
    private readonly CancellationTokenSource _stopping = new();
    private readonly PeerConnector _connector;
    private readonly ReplicaId _peer;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Action _lost;
    private readonly Action<RejectedException> _rejected;
    private readonly Task _running;
    private readonly AcknowledgmentMonitor _acknowledgments;
    private readonly TaskCompletionSource _firstAttempt = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Null while disconnected.
    private volatile Socket? _socket;
    private volatile Exception? _failure;
    private volatile bool _hasExited;
    private bool _wasEverConnected;
    private int _idleTicks;

    /// <param name="lost">
    /// Called when the connection breaks or the queue overflows, so recent messages may be lost, and when
    /// <see cref="Hint"/> becomes <see cref="PeerHint.Exited"/>.
    /// </param>
    /// <param name="rejected">Called when the peer rejects this member.</param>
    public PeerLink(
        PeerConnector connector, ReplicaId peer, string address, ReplicaOptions options, Action lost,
        Action<RejectedException> rejected)
    {
        _connector = connector;
        _peer = peer;
        Address = address;
        _time = options.TimeProvider;
        _logger = options.Logger;
        _acknowledgments = new AcknowledgmentMonitor(silentTicks: options.ElectionTicks / 2);
        _lost = lost;
        _rejected = rejected;
        _running = Task.Run(RunAsync);
    }

    public string Address { get; }

    /// <summary>Why the last attempt to connect failed. Null while connected.</summary>
    public Exception? Failure => _failure;

    /// <summary>The number of ticks for which the peer was heard while this link was down.</summary>
    public long OneWayTicks { get; private set; }

    /// <summary>What the kernel knows about the peer (ADR 196). Only for the caller of <see cref="Tick"/>.</summary>
    public PeerHint Hint
    {
        get
        {
            if (_hasExited) return PeerHint.Exited;
            return _socket is not null && _acknowledgments.IsAcknowledging ? PeerHint.Acknowledging : PeerHint.None;
        }
    }

    /// <summary>Queues the message, or drops it if the link is down or the queue is full.</summary>
    public void Send(PeerMessage message)
    {
        _idleTicks = 0;
        if (_socket is not null && !_queue.Writer.TryWrite(message)) _lost();
        _queued.Set();
    }

    /// <summary>Completes when the first connection attempt has succeeded, been rejected or timed out.</summary>
    public Task FirstAttempt => _firstAttempt.Task;

    /// <summary>Updates <see cref="Hint"/>, and pings the peer if the link is idle.</summary>
    /// <param name="isHeard">Whether the peer's own messages arrive.</param>
    /// <param name="mayPing">False while this member must not appear to be alive.</param>
    public void Tick(ReplicaId self, bool isHeard, bool mayPing)
    {
        OneWayTicks = isHeard && _socket is null ? OneWayTicks + 1 : 0;
        _acknowledgments.Tick(_socket is { } socket ? TcpInfo.Read(socket) : null);
        if (mayPing && ++_idleTicks >= PingTicks) Send(new PeerMessage.Ping(self, _peer));
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        _stopping.Dispose();
        _queued.Dispose();
    }

    private async Task RunAsync()
    {
        var backOff = BackOffBase;
        var lastProblem = "";
        while (!_stopping.IsCancellationRequested)
        {
            var started = _time.GetTimestamp();
            try
            {
                await using var stream = await ConnectAsync();
                if (lastProblem.Length > 0)
                {
                    _logger.LogInformation("peer {Peer} at {Address}: connected", _peer, Address);
                }

                backOff = BackOffBase;
                lastProblem = "";
                _failure = null;
                _wasEverConnected = true;
                _hasExited = false;
                _socket = PeerStream.SocketOf(stream);
                _firstAttempt.TrySetResult();
                await SendAsync(stream);
            }
            catch (Exception problem) when (problem is IOException or OperationCanceledException)
            {
                if (_stopping.IsCancellationRequested) return;
                RecordFailure(problem);
                // Log each distinct error once, not on every attempt.
                if (problem.Message != lastProblem)
                {
                    _logger.LogWarning("peer {Peer} at {Address}: {Problem}", _peer, Address, problem.Message);
                }

                lastProblem = problem.Message;
                if (problem is RejectedException rejection) _rejected(rejection);
            }
            finally
            {
                var wasConnected = _socket is not null;
                _socket = null;
                if (wasConnected) _lost();
                if (wasConnected && _time.GetElapsedTime(started) > BackOffMax) backOff = FirstBackOff;
                while (_queue.Reader.TryRead(out _)) continue;
            }

            _firstAttempt.TrySetResult();
            await PauseAsync(backOff);
            backOff = backOff * 2 > BackOffMax ? BackOffMax : backOff * 2;
        }
    }

    // A peer that was never connected may have a wrong address instead.
    private void RecordFailure(Exception problem)
    {
        _failure = problem;
        var hadExited = _hasExited;
        _hasExited = _wasEverConnected
            && problem.InnerException is SocketException { SocketErrorCode: SocketError.ConnectionRefused };
        if (_hasExited && !hadExited) _lost();
    }

    private async Task<Stream> ConnectAsync()
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        timeout.CancelAfter(ConnectTimeout);
        return await _connector.ConnectAsync(Address, _peer, ConnectionKind.Messages, timeout.Token);
    }

    private async Task SendAsync(Stream stream)
    {
        using var broken = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        // The peer never writes to this connection, so a read detects its close as early as possible.
        var closing = WaitForCloseAsync(stream, broken);
        try
        {
            await using var interrupt = broken.Token.Register(() =>
            {
                PeerStream.ShutDown(stream);
                _queued.Set();
            });
            await DedicatedThread.RunAsync("raft-send", () => Send(stream, broken.Token));
        }
        finally
        {
            await broken.CancelAsync();
            await closing;
        }
    }

    private void Send(Stream stream, CancellationToken broken)
    {
        var buffer = new FrameBuffer(BufferSizeBytes);
        while (true)
        {
            _queued.Reset();
            broken.ThrowIfCancellationRequested();
            while (buffer.Count < BatchSizeBytes && _queue.Reader.TryRead(out var message))
            {
                PeerCodec.Encode(buffer, message);
            }

            if (buffer.Count == 0) _queued.Wait(CancellationToken.None);
            else stream.Write(buffer.Written.Span);
            buffer.Clear();
        }
    }

    private static async Task WaitForCloseAsync(Stream stream, CancellationTokenSource broken)
    {
        try
        {
            await stream.ReadAtLeastAsync(new byte[1], 1, throwOnEndOfStream: false, broken.Token);
        }
        catch (Exception end) when (end is IOException or OperationCanceledException)
        {
            // The connection is broken or canceled.
            return;
        }
        finally
        {
            await broken.CancelAsync();
        }
    }

    private async Task PauseAsync(TimeSpan backOff)
    {
        try
        {
            await Task.Delay(backOff, _time, _stopping.Token);
        }
        catch (OperationCanceledException)
        {
            // Shutting down. The loop exits next.
            return;
        }
    }
}
