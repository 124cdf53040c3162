using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Channels;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <summary>
/// Either end of the WebSocket on which one server subscribes to the agents of another. Each frame is a JSON array of
/// <see cref="RelayMessage"/>. Logs and sessions have their own sockets, so a slow reader cannot block it.
/// </summary>
internal sealed class RelayLink(WebSocket socket, TimeProvider time)
{
    // Many seconds of the largest cluster's messages. A peer that is further behind must subscribe again.
    private const int QueueLengthMax = 100_000;

    // One message can list all nodes of a simulated agent.
    private const int FrameBytesMax = 256 << 20;

    // Batches the responses to a round of pings.
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly MessageSocket _socket = new(socket, FrameBytesMax);
    private readonly Channel<RelayMessage> _queue = Channel.CreateBounded<RelayMessage>(QueueLengthMax);

    /// <summary>Queues a message. Thread-safe.</summary>
    public void Post(RelayMessage message)
    {
        if (!_queue.Writer.TryWrite(message)) _queue.Writer.TryComplete();
    }

    /// <summary>Sends and receives until the socket closes or fails.</summary>
    public async Task RunAsync(Action<RelayMessage> handle, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] loops = [SendAsync(ending.Token), ReceiveAsync(handle, ending.Token)];
        var first = await Task.WhenAny(loops);
        await ending.CancelAsync();
        await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first;
    }

    private async Task SendAsync(CancellationToken cancellationToken)
    {
        while (await _queue.Reader.WaitToReadAsync(cancellationToken))
        {
            var batch = new List<RelayMessage>();
            while (_queue.Reader.TryRead(out var message)) batch.Add(message);
            await _socket.SendAsync(JsonSerializer.SerializeToUtf8Bytes(batch, RelayJson.Default.ListRelayMessage),
                WebSocketMessageType.Text, cancellationToken, cancellationToken);
            await Task.Delay(Pause, time, cancellationToken);
        }
    }

    private async Task ReceiveAsync(Action<RelayMessage> handle, CancellationToken cancellationToken)
    {
        while (await _socket.ReceiveAsync(cancellationToken) is var (_, bytes))
        {
            JsonSerializer.Deserialize(bytes.Span, RelayJson.Default.ListRelayMessage)?.ForEach(handle);
        }
    }
}

/// <summary>A message about one stream. Only <see cref="Ping"/> and <see cref="Heard"/> go to its server.</summary>
/// <param name="Agent">The stream's ID on the server that has it.</param>
internal sealed record RelayMessage(long Agent)
{
    /// <summary>Announces the stream, or replaces its nodes.</summary>
    public string[]? Nodes { get; init; }

    /// <summary>With <see cref="Nodes"/>, the time since the stream was opened.</summary>
    public double AgeSeconds { get; init; }

    /// <summary>With <see cref="Nodes"/>, see <see cref="AgentHello.Instance"/>.</summary>
    public string? Instance { get; init; }

    /// <summary><see cref="PingResult.Disconnected"/> removes the stream.</summary>
    public PingResult? Result { get; init; }

    /// <summary>In the first message, which is about no stream: the server's node grace period.</summary>
    public double? GraceSeconds { get; init; }

    public NodeBeat? Beat { get; init; }

    public bool Ping { get; init; }

    public BeatAnswer? Heard { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
[JsonSerializable(typeof(List<RelayMessage>))]
internal sealed partial class RelayJson : JsonSerializerContext;
