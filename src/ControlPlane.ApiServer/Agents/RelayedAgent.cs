using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <summary>An agent's stream to another server.</summary>
internal sealed class RelayedAgent(
    long id, RelayLink link, RelayClient client, TimeProvider time, CancellationToken unlinked) : IAgent
{
    private const int ChunkBytesMax = 1024 * 1024;

    // Less than a round of pings. A server that takes longer to confirm one is silent itself.
    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromMilliseconds(750);

    private volatile PingResult _result;

    // The timestamp of the oldest ping that the other server has not confirmed, or 0.
    private long _pingedAt;

    public required long ConnectedAt { get; init; }

    /// <summary>Canceled when the link to the other server is lost.</summary>
    public CancellationToken Unlinked => unlinked;

    public bool HasPing => true;

    public string? Instance { get; init; }

    public PingResult PingResult => StalledAt is null ? _result : PingResult.Unknown;

    /// <summary>The timestamp since which the other server has been silent, or null if it confirms pings.</summary>
    public long? StalledAt =>
        Volatile.Read(ref _pingedAt) is not 0 and var since && time.GetElapsedTime(since) > ConfirmationTimeout
            ? since : null;

    public void Ping()
    {
        // The response to an earlier ping must not clear a suspect.
        if (_result == PingResult.Responded) _result = PingResult.Unknown;
        Interlocked.CompareExchange(ref _pingedAt, time.GetTimestamp(), 0);
        link.Post(new(id) { Ping = true });
    }

    public void OnResult(PingResult result)
    {
        _result = result;
        Volatile.Write(ref _pingedAt, 0);
    }

    /// <summary>Returns a socket that the other server has connected to a new <see cref="PodSession"/>.</summary>
    public Task<WebSocket> DialSessionAsync(string node, CancellationToken cancellationToken) =>
        client.OpenSessionAsync(id, node, cancellationToken);

    public async Task<AgentResponse> RequestAsync(AgentStreamMessage request, CancellationToken cancellationToken)
    {
        var socket = await client.OpenRequestAsync(id, cancellationToken);
        var ending = CancellationTokenSource.CreateLinkedTokenSource(unlinked);
        var copying = Task.CompletedTask;
        var response = new AgentResponse(request.Window ?? AgentResponse.DefaultWindow, async () =>
        {
            await ending.CancelAsync();
            // The reader has seen any failure.
            await copying.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            ending.Dispose();
            socket.Dispose();
        });
        copying = CopyAsync(new(socket, ChunkBytesMax), request, response, ending.Token);
        return response;
    }

    private static async Task CopyAsync(
        MessageSocket socket, AgentStreamMessage request, AgentResponse response, CancellationToken cancellationToken)
    {
        try
        {
            await socket.SendAsync(
                JsonSerializer.SerializeToUtf8Bytes(request, AgentStreamJson.Default.AgentStreamMessage),
                WebSocketMessageType.Text, cancellationToken, cancellationToken);
            while (await socket.ReceiveAsync(cancellationToken) is var (type, bytes))
            {
                if (type == WebSocketMessageType.Binary) await response.AddAsync(bytes.ToArray(), cancellationToken);
                else response.Complete(JsonSerializer.Deserialize(bytes.Span, AgentStreamJson.Default.StreamEnd)!);
            }
        }
        finally
        {
            response.Abort();
        }
    }
}
