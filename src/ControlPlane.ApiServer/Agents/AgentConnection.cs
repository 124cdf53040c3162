using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text.Json;
using System.Threading.Channels;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Platform;

namespace ControlPlane.ApiServer.Agents;

/// <summary>An agent's stream to this server. One task reads it, and any request can send on it.</summary>
internal sealed class AgentConnection(WebSocket socket, AgentConnections connections, NodeScope? scope)
{
    // The chunks buffered for a slow log reader. Beyond that the whole stream blocks, and TCP applies backpressure to
    // the agent.
    private const int ChunksMax = 256;
    private const int MessageBytesMax = 1024 * 1024;

    private readonly ConcurrentDictionary<int, AgentResponse> _responses = new();
    private readonly MessageSocket _socket = new(socket, MessageBytesMax);
    private int _lastId;
    private volatile PingResult _pingResult;
    private volatile bool _isHandling;
    private Task _ping = Task.CompletedTask;

    /// <summary>The nodes that the agent has announced. Only the reading task uses this.</summary>
    public HashSet<string> Nodes { get; } = [];

    /// <summary>A slow log reader can block this side of the stream, which is not the agent's silence.</summary>
    public PingResult PingResult => _isHandling ? PingResult.Unknown : _pingResult;

    /// <summary>Any message counts as the response. A full send buffer queues no more pings.</summary>
    public void Ping()
    {
        _pingResult = PingResult.Pending;
        if (_ping.IsCompleted) _ping = SendPingAsync();

        // A broken socket also fails the reading task.
        async Task SendPingAsync() => await SendAsync(new() { Ping = true }, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Reads messages until the agent disconnects or the server stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await SendAsync(new AgentStreamMessage { Settings = connections.Settings }, cancellationToken);
            while (await _socket.ReceiveAsync(cancellationToken) is var (type, bytes))
            {
                (_isHandling, _pingResult) = (type != WebSocketMessageType.Text, PingResult.Responded);
                if (type == WebSocketMessageType.Text)
                {
                    await HandleAsync(
                        JsonSerializer.Deserialize(bytes.Span, AgentStreamJson.Default.AgentStreamMessage),
                        cancellationToken);
                }
                else await HandleBytesAsync(bytes, cancellationToken);
                _isHandling = false;
            }
        }
        finally
        {
            connections.Remove(this);
            foreach (var log in _responses.Values)
            {
                log.Chunks.Writer.TryComplete(new IOException("the agent's stream has ended"));
            }
        }
    }

    /// <summary>Requests a log from the agent.</summary>
    /// <param name="request">Its ID is assigned here.</param>
    public Task<AgentResponse> OpenAsync(LogRequest request, CancellationToken cancellationToken) =>
        SendRequestAsync(id => new() { OpenLog = request with { Id = id } }, cancellationToken);

    /// <summary>Requests a <see cref="UsageReport"/> from the agent.</summary>
    /// <param name="request">Its ID is replaced.</param>
    public Task<AgentResponse> RequestUsageAsync(UsageRequest request, CancellationToken cancellationToken) =>
        SendRequestAsync(id => new() { ReadUsage = request with { Id = id } }, cancellationToken);

    /// <summary>Asks the agent to open a <see cref="PodSession"/> with this server.</summary>
    public Task DialSessionAsync(string key, CancellationToken cancellationToken) =>
        SendAsync(new AgentStreamMessage { DialSession = key }, cancellationToken);

    private async Task<AgentResponse> SendRequestAsync(
        Func<int, AgentStreamMessage> createRequest, CancellationToken cancellationToken)
    {
        var response = new AgentResponse(this, Interlocked.Increment(ref _lastId));
        _responses[response.Id] = response;
        await SendAsync(createRequest(response.Id), cancellationToken);
        return response;
    }

    private async Task CloseAsync(AgentResponse log)
    {
        if (!_responses.TryRemove(log.Id, out _)) return;
        try
        {
            await SendAsync(new AgentStreamMessage { Close = new StreamReference(log.Id) }, CancellationToken.None);
        }
        catch (Exception exception) when (
            exception is WebSocketException or InvalidOperationException or OperationCanceledException)
        {
            // The agent has disconnected, so there is nothing to close.
            return;
        }
    }

    private Task SendAsync(AgentStreamMessage message, CancellationToken cancellationToken) => _socket.SendAsync(
        JsonSerializer.SerializeToUtf8Bytes(message, AgentStreamJson.Default.AgentStreamMessage),
        WebSocketMessageType.Text, cancellationToken, cancellationToken);

    // Otherwise an agent could serve logs for another agent's pods, or send heartbeats for a dead node.
    private void RequireOwn(IReadOnlyList<string>? nodes)
    {
        if (nodes is null || nodes.Any(string.IsNullOrEmpty)) throw new InvalidDataException("a node has no name");
        if (scope is { } own && nodes.FirstOrDefault(node => !own.Covers(node)) is { } foreign)
        {
            throw new InvalidDataException(
                $"this agent may not act for node {foreign}: its certificate is for {own}");
        }
    }

    private async Task HandleAsync(AgentStreamMessage? message, CancellationToken cancellationToken)
    {
        if (message?.Beat is { } heartbeat)
        {
            RequireOwn(heartbeat.Nodes);
            var response = connections.OnHeartbeat?.Invoke(heartbeat);
            if (response is not null) await SendAsync(new() { Heard = response }, cancellationToken);
        }

        if (message?.Hello is { } hello)
        {
            RequireOwn(hello.Nodes);
            connections.Register(this, hello.Nodes, hello.IsMore);
            if (hello.HasPing) connections.Pings.Register(this);
            else connections.Pings.Forget(hello.Nodes);
        }

        if (message?.End is { } end && _responses.TryRemove(end.Id, out var log))
        {
            var rejection = end.Status is { } status
                ? new ApiException(new ApiStatus(status.Code, status.Reason, status.Message))
                : null;
            log.Chunks.Writer.TryComplete(rejection);
        }
    }

    private async ValueTask HandleBytesAsync(ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        if (message.Length < 4) throw new InvalidDataException("a binary frame of an agent has no request id");
        var id = BinaryPrimitives.ReadInt32LittleEndian(message.Span);
        // An unknown ID means that the reader has closed and the agent has not processed that yet.
        if (_responses.TryGetValue(id, out var log)) await log.AddAsync(message[4..].ToArray(), cancellationToken);
    }

    /// <summary>A streamed response from an agent. Disposing it cancels the request.</summary>
    public sealed class AgentResponse(AgentConnection connection, int id) : IAsyncDisposable
    {
        private readonly CancellationTokenSource _closed = new();

        public int Id => id;

        public Channel<byte[]> Chunks { get; } = Channel.CreateBounded<byte[]>(
            new BoundedChannelOptions(ChunksMax) { SingleReader = true, SingleWriter = true });

        public async ValueTask AddAsync(byte[] chunk, CancellationToken cancellationToken)
        {
            if (Chunks.Writer.TryWrite(chunk)) return;
            try
            {
                using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _closed.Token);
                await Chunks.Writer.WriteAsync(chunk, either.Token);
            }
            catch (Exception exception) when (exception is ChannelClosedException
                || (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                // The reader has closed, so drop the rest of the log.
                return;
            }
        }

        public async ValueTask DisposeAsync()
        {
            await _closed.CancelAsync();
            await connection.CloseAsync(this);
        }
    }
}
