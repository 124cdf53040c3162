using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Agents;

/// <summary>An agent's stream to this server. One task reads it, and any request can send on it.</summary>
internal sealed class AgentConnection(WebSocket socket, AgentConnections connections, NodeScope? scope) : IAgent
{
    private const int MessageBytesMax = 1024 * 1024;

    // The ID is relayed to the other servers. A UUID has 36 characters.
    private const int InstanceLengthMax = 64;

    // Enough to acknowledge all heartbeats of the largest simulated agent at once.
    private const int PostCountMax = 64;

    private readonly ConcurrentDictionary<int, AgentResponse> _responses = new();
    private readonly MessageSocket _socket = new(socket, MessageBytesMax);
    private string[] _nodes = [];
    private int _lastId, _postCount;
    private long _sentAt;
    private bool _isPingedByPeer;
    private volatile AgentSettings? _settings;
    private volatile PingResult _pingResult;
    private volatile bool _isHandling;

    /// <summary>Identifies the stream in messages to other servers.</summary>
    public long Id { get; } = connections.NextId();

    public long ConnectedAt { get; } = connections.Time.GetTimestamp();

    public bool HasPing { get; private set; }

    public string? Instance { get; private set; }

    /// <summary>See <see cref="AgentHello.IsOnlyStream"/>.</summary>
    public bool IsOnlyStream { get; private set; }

    public bool HasRequests => !_responses.IsEmpty;

    /// <summary>A slow log reader can block this side of the stream, which is not the agent's silence.</summary>
    public PingResult PingResult => _isHandling ? PingResult.Unknown : _pingResult;

    /// <summary>Any message counts as the response.</summary>
    public void Ping()
    {
        _pingResult = PingResult.Pending;
        Post(new() { Ping = true });
    }

    /// <summary>Pings the agent, and publishes the result now and when it responds.</summary>
    public void PingForPeer()
    {
        _pingResult = PingResult.Pending;
        Volatile.Write(ref _isPingedByPeer, true);
        Post(new() { Ping = true });
        connections.PublishResult(this);
    }

    /// <summary>Sends the settings if they have changed, or if a keep-alive is due.</summary>
    /// <param name="isKeepAlive">False to send only a change.</param>
    public void SendSettings(bool isKeepAlive)
    {
        // The margin lets the leader's pings take the place of keep-alives.
        var settings = connections.Settings;
        var isDue = isKeepAlive && IsOnlyStream && settings.KeepAliveSeconds > 0
            && connections.Time.GetElapsedTime(_sentAt).TotalSeconds > 1.2 * settings.KeepAliveSeconds;
        if (isDue || settings != _settings) Post(new() { Settings = _settings = settings });
    }

    /// <summary>Sends a message without waiting. It is dropped if the agent has stopped reading.</summary>
    public void Post(AgentStreamMessage message)
    {
        if (Volatile.Read(ref _postCount) < PostCountMax) _ = PostAsync(message);
    }

    /// <summary>Reads messages until the agent disconnects or the server stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await SendAsync(new() { Settings = _settings = connections.Settings }, cancellationToken);
            while (await _socket.ReceiveAsync(cancellationToken) is var (type, bytes))
            {
                _isHandling = type != WebSocketMessageType.Text;
                _pingResult = PingResult.Responded;
                if (type == WebSocketMessageType.Text)
                {
                    await HandleAsync(
                        JsonSerializer.Deserialize(bytes.Span, AgentStreamJson.Default.AgentStreamMessage),
                        cancellationToken);
                }
                else await HandleBytesAsync(bytes, cancellationToken);
                _isHandling = false;
                if (Interlocked.Exchange(ref _isPingedByPeer, false)) connections.PublishResult(this);
            }
        }
        finally
        {
            connections.Remove(this, isDisconnected: true);
            foreach (var response in _responses.Values) response.Abort();
        }
    }

    /// <summary>Asks the agent to open a <see cref="PodSession"/> with this server.</summary>
    public Task DialSessionAsync(string key, CancellationToken cancellationToken) =>
        SendAsync(new AgentStreamMessage { DialSession = key }, cancellationToken);

    public async Task<AgentResponse> RequestAsync(AgentStreamMessage request, CancellationToken cancellationToken)
    {
        var id = Interlocked.Increment(ref _lastId);
        var window = request.Window ?? AgentResponse.DefaultWindow;
        var response = _responses[id] =
            new(window, () => CloseAsync(id), () => _ = PostAsync(new() { WindowUpdate = new(id) }));
        try
        {
            await SendAsync(request.OpenLog is { } log
                ? new() { OpenLog = log with { Id = id }, Window = window }
                : new() { ReadUsage = request.ReadUsage! with { Id = id } }, cancellationToken);
            return response;
        }
        catch (OperationCanceledException)
        {
            // The request may still be sent, and its response has no reader.
            _responses.TryRemove(id, out _);
            Post(new() { Close = new(id) });
            throw;
        }
    }

    private async Task PostAsync(AgentStreamMessage message)
    {
        Interlocked.Increment(ref _postCount);
        // A broken socket also fails the reading task.
        await SendAsync(message, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Interlocked.Decrement(ref _postCount);
    }

    private async Task CloseAsync(int id)
    {
        if (!_responses.TryRemove(id, out _)) return;
        try
        {
            await SendAsync(new AgentStreamMessage { Close = new StreamReference(id) }, CancellationToken.None);
        }
        catch (Exception exception) when (
            exception is WebSocketException or InvalidOperationException or OperationCanceledException)
        {
            // The agent has disconnected, so there is nothing to close.
            return;
        }
    }

    private Task SendAsync(AgentStreamMessage message, CancellationToken cancellationToken)
    {
        _sentAt = connections.Time.GetTimestamp();
        return _socket.SendAsync(
            JsonSerializer.SerializeToUtf8Bytes(message, AgentStreamJson.Default.AgentStreamMessage),
            WebSocketMessageType.Text, cancellationToken, CancellationToken.None).WaitAsync(cancellationToken);
    }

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
            else if (IsOnlyStream) connections.Publish(new(Id) { Beat = heartbeat });
        }

        if (message?.Hello is { } hello)
        {
            RequireOwn(hello.Nodes);
            if (hello.Instance is { Length: > InstanceLengthMax })
            {
                throw new InvalidDataException($"an instance ID has more than {InstanceLengthMax} characters");
            }

            HasPing = hello.HasPing;
            Instance = hello.Instance;
            IsOnlyStream = hello.IsOnlyStream;
            connections.Register(this, _nodes = [.. (hello.IsMore ? _nodes : []).Union(hello.Nodes)]);
        }

        if (message?.End is { } end && _responses.TryRemove(end.Id, out var ended)) ended.Complete(end);
    }

    private async ValueTask HandleBytesAsync(ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        if (message.Length < 4) throw new InvalidDataException("a binary frame of an agent has no request id");
        var id = BinaryPrimitives.ReadInt32LittleEndian(message.Span);
        // An unknown ID means that the reader has closed and the agent has not processed that yet.
        if (_responses.TryGetValue(id, out var log)) await log.AddAsync(message[4..].ToArray(), cancellationToken);
    }
}
