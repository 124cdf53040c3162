using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>An agent's socket for one program or one connection in a pod: see <see cref="PodSession"/>. Disposing it
/// ends the program's streams.</summary>
internal sealed class AgentSession(WebSocket socket) : IAsyncDisposable
{
    private const int AnswerSizeMaxBytes = 64 * 1024;

    private readonly SemaphoreSlim _sending = new(1, 1);
    private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the session is disposed.</summary>
    public Task WhenDisposed => _disposed.Task;

    /// <summary>Says what is wanted.</summary>
    /// <returns>Null: the session is open. Else the agent's refusal.</returns>
    public async Task<AgentRefusal?> BeginAsync(SessionRequest request, CancellationToken cancellationToken)
    {
        var bytes = JsonSerializer.SerializeToUtf8Bytes(request, PodSessionJson.Default.SessionRequest);
        await socket.SendAsync(bytes, WebSocketMessageType.Text, endOfMessage: true, cancellationToken);
        var answer = new byte[AnswerSizeMaxBytes];
        for (var length = 0; length < answer.Length;)
        {
            var part = await socket.ReceiveAsync(answer.AsMemory(length), cancellationToken);
            if (part.MessageType == WebSocketMessageType.Close) break;
            length += part.Count;
            if (!part.EndOfMessage) continue;
            return JsonSerializer.Deserialize(answer.AsSpan(0, length), PodSessionJson.Default.SessionAnswer)?.Refusal;
        }

        throw new WebSocketException("the agent closed the session without an answer");
    }

    /// <summary>A part of the next message; empty and no part of one when the agent has closed the session.</summary>
    public ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(
        Memory<byte> buffer, CancellationToken cancellationToken) => socket.ReceiveAsync(buffer, cancellationToken);

    /// <summary>Sends a part of a message. One sender at a time may send messages in several parts.</summary>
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

    /// <summary>Ends the session at once. May be called more than once.</summary>
    public void Abort()
    {
        // The agent takes a broken session and a closed one for the same.
        socket.Abort();
        socket.Dispose();
        _disposed.TrySetResult();
    }
}
