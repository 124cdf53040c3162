using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>
/// A WebSocket to an agent for one process or one TCP connection in a pod; see <see cref="PodSession"/>. Disposing it
/// closes the process's streams.
/// </summary>
/// <param name="lost">Fails the socket. A session has no timeout of its own, because its reader may pause.</param>
internal sealed class AgentSession(WebSocket socket, CancellationToken lost = default) : IAsyncDisposable
{
    // Agents close the session of a larger request without responding.
    private const int RequestSizeMaxBytes = 1024 * 1024;

    private const int ResponseSizeMaxBytes = 64 * 1024;

    private readonly CancellationTokenRegistration _lost = lost.Register(socket.Abort);
    private readonly SemaphoreSlim _sending = new(1, 1);
    private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public WebSocket Socket => socket;

    /// <summary>Whether the socket has failed because the relaying server was lost.</summary>
    public bool IsLost => _lost.Token.IsCancellationRequested;

    /// <summary>Completes when the session is disposed.</summary>
    public Task WhenDisposed => _disposed.Task;

    /// <summary>Sends the session request.</summary>
    /// <returns>Null if the session is open; otherwise the agent's error.</returns>
    public async Task<AgentRefusal?> BeginAsync(SessionRequest request, CancellationToken cancellationToken)
    {
        // The default encoder would write six bytes for each quote of a script.
        var bytes = StoredForm.Encode(
            writer => JsonSerializer.Serialize(writer, request, PodSessionJson.Default.SessionRequest));
        if (bytes.Length > RequestSizeMaxBytes)
        {
            throw ApiErrors.TooLarge(
                $"the command has {bytes.Length} bytes as JSON, the limit is {RequestSizeMaxBytes}; send it on stdin");
        }

        await socket.SendAsync(bytes, WebSocketMessageType.Text, endOfMessage: true, cancellationToken);
        var response = new byte[ResponseSizeMaxBytes];
        for (var length = 0; length < response.Length;)
        {
            var part = await socket.ReceiveAsync(response.AsMemory(length), cancellationToken);
            if (part.MessageType == WebSocketMessageType.Close) break;
            length += part.Count;
            if (!part.EndOfMessage) continue;
            return JsonSerializer.Deserialize(
                response.AsSpan(0, length), PodSessionJson.Default.SessionAnswer)?.Refusal;
        }

        throw new WebSocketException("the agent closed the session without responding");
    }

    /// <summary>Receives a fragment of the next message, or a close result if the agent closed the session.</summary>
    public ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(
        Memory<byte> buffer, CancellationToken cancellationToken) => socket.ReceiveAsync(buffer, cancellationToken);

    /// <summary>Sends a message fragment. Only one sender at a time may send fragmented messages.</summary>
    public async Task SendAsync(ReadOnlyMemory<byte> part, bool isLast, CancellationToken cancellationToken)
    {
        await _sending.WaitAsync(cancellationToken);
        try
        {
            await socket.SendAsync(part, WebSocketMessageType.Binary, isLast, cancellationToken);
        }
        finally
        {
            _sending.Release();
        }
    }

    public ValueTask DisposeAsync()
    {
        Abort();
        return ValueTask.CompletedTask;
    }

    /// <summary>Aborts the session. Idempotent.</summary>
    public void Abort()
    {
        // The agent treats an aborted session like a closed one.
        _lost.Unregister();
        socket.Abort();
        socket.Dispose();
        _disposed.TrySetResult();
    }
}
