using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// The agent's WebSocket stream to one server. It sends the hello and heartbeats, serves log and metrics requests, and
/// reconnects after any failure.
/// </summary>
internal sealed class AgentStreamConnection : IAsyncDisposable
{
    // Node names per message. A name has at most 253 characters, and servers accept messages of up to 1 MiB.
    private const int NodesMax = 4_000;

    // A connection that lasts this long resets the reconnect backoff.
    private static readonly TimeSpan StableAfter = TimeSpan.FromSeconds(10);

    // Well below the 1 MiB message limit, so that log output can be interleaved.
    private const int ChunkSizeBytes = 64 * 1024;

    // Requests are short, so anything larger is invalid.
    private const int MessageSizeMaxBytes = 64 * 1024;

    private readonly ServerAffinity? _shared;
    private readonly ServerMonitor? _monitor;
    private readonly StreamSettings _settings;
    private readonly IReadOnlyList<string> _nodes;
    private readonly LogHandler _logs;
    private readonly SessionHandler _sessions;
    private readonly IUsageMeter _meter;
    private readonly Action<AgentSettings> _onSettings;
    private readonly CancellationToken _agentStopping;
    private readonly TaskSupervisor _tasks;
    private volatile Uri _address;
    private volatile string? _advertised;
    private volatile Session? _session;
    private double _graceSeconds;

    /// <param name="server">Null for the agent's only stream, which is part of its API connection.</param>
    public AgentStreamConnection(Uri? server, StreamSettings settings, IReadOnlyList<string> nodes, LogHandler logs,
        SessionHandler sessions, IUsageMeter meter, Action<AgentSettings> onSettings, CancellationToken agentStopping)
    {
        _agentStopping = agentStopping;
        _sessions = sessions;
        _meter = meter;
        _onSettings = onSettings;
        _address = StreamAddress(server ?? settings.Connection!.CurrentServer);
        _settings = settings;
        _nodes = nodes;
        _logs = logs;
        _tasks = new(settings.Logger, settings.Time);
        if (server is null)
        {
            _shared = settings.Connection!.Affinity;
            _monitor = new(settings.Connection, settings.Time, settings.Logger);
            _tasks.Run("server-monitor", _monitor.RunAsync);
        }

        _tasks.Run("agent-stream", stopping => Task.Run(() => RunAsync(stopping)));
    }

    /// <summary>Whether closing the stream would interrupt a log.</summary>
    public bool HasRequests => _session is { HasRequests: true };

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private static Uri StreamAddress(Uri server) =>
        new($"{(server.Scheme == Uri.UriSchemeHttp ? "ws" : "wss")}://{server.Authority}{AgentStream.Path}");

    private Task<WebSocket> DialAsync(Uri address, CancellationToken cancellationToken) =>
        (_settings.ConnectAsync ?? AgentStreams.ConnectAnonymouslyAsync)(address, cancellationToken);

    private async Task<WebSocket> OpenAsync(CancellationToken cancellationToken)
    {
        if (_shared is null) return await DialAsync(_address, cancellationToken);
        var (socket, address) = await _shared.OpenSocketAsync(AgentStream.Path, cancellationToken);
        _address = StreamAddress(address);
        return socket;
    }

    private void OnMessage(AgentStreamMessage message)
    {
        _monitor?.OnMessage(message);
        if (message.Heard is { } ack) _settings.OnHeartbeatAck(ack);
        if (message.Settings is not { } settings) return;
        _graceSeconds = settings.NodeGraceSeconds;
        _advertised = settings.Url;
        _onSettings(settings);
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        var failures = 0;
        while (!cancellationToken.IsCancellationRequested)
        {
            long? openedAt = null;
            var epoch = _shared is null ? 0 : await _shared.WhenConnectedAsync(cancellationToken);
            try
            {
                using var socket = await OpenAsync(cancellationToken);
                await using var session = _session = new(socket, _logs, _meter, ServeSessionAsync, _settings.Status);
                openedAt = _settings.Time.GetTimestamp();
                foreach (var (index, nodes) in _nodes.Chunk(NodesMax).Index())
                {
                    var hello = new AgentHello(nodes, index > 0)
                    {
                        HasPing = true,
                        IsOnlyStream = _shared is not null,
                        Instance = _settings.Instance,
                    };
                    await session.SendAsync(new() { Hello = hello }, cancellationToken);
                }

                if (failures > 0)
                {
                    _settings.Logger.LogInformation("log stream to {Server} reconnected", _address.Authority);
                }

                await session.RunAsync(SendHeartbeatsAsync, OnMessage, cancellationToken);
                throw new WebSocketException(
                    socket.CloseStatusDescription is { Length: > 0 } reason
                        ? $"the server closed it: {reason}"
                        : "the server closed it");
            }
            catch (Exception exception)
                when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
            {
                _monitor?.OnClosed();
                _shared?.OnInterrupted(epoch);
                if (openedAt is { } start && _settings.Time.GetElapsedTime(start) >= StableAfter) failures = 0;
                if (failures == 0)
                {
                    _settings.Logger.LogWarning("log stream to {Server} interrupted: {Reason}; retrying",
                        _address.Authority, exception.Message);
                }
            }

            var delay = Backoff.Connections.After(++failures, _settings.Random.NextDouble());
            await Task.Delay(delay, _settings.Time, cancellationToken);
        }
    }

    /// <summary>Sends heartbeats for all nodes four times per grace period, until the session ends.</summary>
    private async Task SendHeartbeatsAsync(Session session, CancellationToken cancellationToken)
    {
        while (_graceSeconds > 0)
        {
            var interval = Saturating.TimerWait(Saturating.Seconds(_graceSeconds / 4));
            var wereRegistered = _settings.WhenRegistered.IsCompleted;
            foreach (var (index, nodes) in _nodes.Chunk(NodesMax).Index())
            {
                // The server only echoes the time, so it can be that of the monotonic clock.
                var sentAt = new DateTimeOffset(_settings.Time.GetUptime().Ticks, TimeSpan.Zero);
                var heartbeat = new NodeBeat(sentAt, index * NodesMax, nodes);
                await session.SendAsync(new() { Beat = heartbeat }, cancellationToken);
            }

            // The leader accepts heartbeats only for registered nodes. Send another as soon as registration completes,
            // or the new nodes would all renew their Leases.
            var pause = Task.Delay(interval, _settings.Time, cancellationToken);
            await (wereRegistered ? pause : Task.WhenAny(pause, _settings.WhenRegistered));
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>
    /// Opens a <see cref="PodSession"/> on its own connection, which outlives the stream that requested it.
    /// </summary>
    private async Task ServeSessionAsync(string key)
    {
        var address = new UriBuilder(_advertised is { } url ? StreamAddress(new(url)) : _address)
        {
            Path = PodSession.Path,
            Query = $"{PodSession.Key}={Uri.EscapeDataString(key)}",
        }.Uri;
        try
        {
            using var socket = await DialAsync(address, _agentStopping);
            await _sessions.ServeAsync(socket, _agentStopping);
        }
        catch (Exception exception) when (exception is WebSocketException or OperationCanceledException or IOException
            or JsonException)
        {
            // The server closed the session, which also ends it for the client, or stopped waiting for it.
            _settings.Logger.LogDebug("a session with {Server} ended: {Reason}", _address.Authority, exception.Message);
        }
    }

    /// <summary>One connected socket and its active requests.</summary>
    private sealed class Session(WebSocket socket, LogHandler logs, IUsageMeter meter,
        Func<string, Task> serveSession, AgentStatusReader status) : IAsyncDisposable
    {
        private readonly MessageSocket _socket = new(socket, MessageSizeMaxBytes);
        private readonly CancellationTokenSource _ending = new();
        private readonly ConcurrentDictionary<int, Request> _requests = new();
        private Task? _heartbeatLoop;

        // Not awaited by the receive loop, because a slow log reader can block sends.
        private Task _pong = Task.CompletedTask;

        public bool HasRequests => !_requests.IsEmpty;

        public async Task RunAsync(Func<Session, CancellationToken, Task> heartbeat,
            Action<AgentStreamMessage> onMessage, CancellationToken cancellationToken)
        {
            while (await _socket.ReceiveAsync(cancellationToken) is var (_, bytes)
                && JsonSerializer.Deserialize(bytes.Span, AgentStreamJson.Default.AgentStreamMessage) is { } message)
            {
                onMessage(message);
                if (message.Settings is not null) _heartbeatLoop ??= heartbeat(this, _ending.Token);
                else if (message.Ping is true && _pong.IsCompleted) _pong = SendAsync(message, _ending.Token);
                else if (message.OpenLog is { } log)
                {
                    Open(log.Id, "reading the log", message.Window, open => logs.ServeAsync(log, async (chunk, token) =>
                    {
                        await open.AcquireCreditAsync(token);
                        await SendChunkAsync(log.Id, chunk, token);
                    }, open.Token));
                }
                else if (message.WindowUpdate is { } update) _requests.GetValueOrDefault(update.Id)?.AddCredits();
                else if (message.ReadUsage is { } usage)
                {
                    Open(usage.Id, "reading metrics", null, open => SendUsageAsync(usage, open.Token));
                }
                else if (message.DialSession is { } key) _ = Task.Run(() => serveSession(key), CancellationToken.None);
                else if (message.Close is { } close && _requests.TryGetValue(close.Id, out var request)) request.Stop();
            }
        }

        public Task SendAsync(AgentStreamMessage message, CancellationToken cancellationToken) => _socket.SendAsync(
            JsonSerializer.SerializeToUtf8Bytes(message, AgentStreamJson.Default.AgentStreamMessage),
            WebSocketMessageType.Text, cancellationToken, cancellationToken);

        public async ValueTask DisposeAsync()
        {
            await _ending.CancelAsync();
            // Ignore heartbeat errors: a broken socket also fails the receive loop, which reports it.
            if (_heartbeatLoop is not null) await _heartbeatLoop.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _pong.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var request in _requests.Values) await request.Serving;
            _ending.Dispose();
        }

        /// <param name="operation">Describes the operation in an error response.</param>
        /// <param name="serve">
        /// Sends the response data. Returns null on success, or the reason why nothing was sent.
        /// </param>
        private void Open(int id, string operation, int? window, Func<Request, Task<AgentRefusal?>> serve)
        {
            var open = new Request(CancellationTokenSource.CreateLinkedTokenSource(_ending.Token), window);
            _requests[id] = open;
            open.Serving = ServeAsync(id, operation, serve, open);
        }

        private async Task ServeAsync(int id, string operation, Func<Request, Task<AgentRefusal?>> serve, Request open)
        {
            // Leave the receive loop immediately, so that a long log does not block a close request.
            await Task.Yield();
            try
            {
                AgentRefusal? rejection;
                try
                {
                    rejection = await serve(open);
                }
                catch (Exception exception) when (
                    exception is not (OperationCanceledException or WebSocketException or ObjectDisposedException))
                {
                    // Always respond, whatever the error. Otherwise the client would wait forever.
                    rejection = new(500, "InternalError", $"{operation}: {exception.Message}");
                }

                // A reader that has its last line closes the request now. Canceling this send would abort the stream.
                await SendAsync(new() { End = new(id, rejection) }, _ending.Token);
            }
            catch (Exception exception)
                when (exception is OperationCanceledException or WebSocketException or ObjectDisposedException)
            {
                // The client or the stream is gone, so no response can be sent.
            }
            finally
            {
                _requests.TryRemove(id, out _);
                open.Dispose();
            }
        }

        private async Task<AgentRefusal?> SendUsageAsync(UsageRequest request, CancellationToken cancellationToken)
        {
            var agent = request.IncludesAgent ? await status.ReadAsync(request.ProbesPeers, cancellationToken) : null;
            var usage = request.History is { } query ? new([], []) { History = meter.ReadHistory(query) }
                : meter.Read(request.Node) with { Agent = agent };
            var report = JsonSerializer.SerializeToUtf8Bytes(usage, UsageReportJson.Default.UsageReport);
            for (var start = 0; start < report.Length; start += ChunkSizeBytes)
            {
                var size = Math.Min(ChunkSizeBytes, report.Length - start);
                await SendChunkAsync(request.Id, report.AsMemory(start, size), cancellationToken);
            }

            return null;
        }

        private async Task SendChunkAsync(int id, ReadOnlyMemory<byte> chunk, CancellationToken cancellationToken)
        {
            var frame = ArrayPool<byte>.Shared.Rent(chunk.Length + sizeof(int));
            try
            {
                BinaryPrimitives.WriteInt32LittleEndian(frame, id);
                chunk.CopyTo(frame.AsMemory(sizeof(int)));
                // Canceling the request mid-frame would abort the stream for all requests.
                await _socket.SendAsync(frame.AsMemory(0, chunk.Length + sizeof(int)),
                    WebSocketMessageType.Binary, cancellationToken, _ending.Token);
            }
            finally
            {
                ArrayPool<byte>.Shared.Return(frame);
            }
        }
    }

    /// <summary>One request that is being served.</summary>
    /// <param name="window">See <see cref="AgentStreamMessage.Window"/>. Null for no limit.</param>
    private sealed class Request(CancellationTokenSource cancel, int? window) : IDisposable
    {
        // Not disposed: it has no wait handle, and an update can arrive after the end.
        private readonly SemaphoreSlim? _credits = window is { } count ? new(count) : null;
        private readonly int _creditsPerUpdate = window / 2 ?? 0;
        private readonly Lock _gate = new();
        private bool _isDisposed;

        public CancellationToken Token { get; } = cancel.Token;

        public Task Serving { get; set; } = Task.CompletedTask;

        public Task AcquireCreditAsync(CancellationToken cancellationToken) =>
            _credits?.WaitAsync(cancellationToken) ?? Task.CompletedTask;

        public void AddCredits() => _credits?.Release(_creditsPerUpdate);

        /// <summary>Cancels the request. Safe to call after it has completed.</summary>
        public void Stop()
        {
            lock (_gate)
            {
                if (!_isDisposed) cancel.Cancel();
            }
        }

        public void Dispose()
        {
            lock (_gate)
            {
                _isDisposed = true;
                cancel.Dispose();
            }
        }
    }
}
