using System.Buffers;
using System.Net.WebSockets;

namespace ControlPlane.Platform;

/// <summary>Exchanges whole messages over a WebSocket. One task receives, and any number may send.</summary>
internal sealed class MessageSocket(WebSocket socket, int receivedSizeMaxBytes)
{
    // A WebSocket allows only one concurrent send.
    private readonly SemaphoreSlim _sending = new(1, 1);

    // Starts small, because most of a server's streams carry only heartbeats.
    private readonly ArrayBufferWriter<byte> _received = new();

    /// <param name="waiting">Cancels the wait for other senders.</param>
    /// <param name="sending">Cancels the send itself, which aborts the socket for all senders.</param>
    public async Task SendAsync(
        ReadOnlyMemory<byte> message, WebSocketMessageType type, CancellationToken waiting, CancellationToken sending)
    {
        await _sending.WaitAsync(waiting);
        try
        {
            await socket.SendAsync(message, type, endOfMessage: true, sending);
        }
        finally
        {
            _sending.Release();
        }
    }

    /// <summary>Returns the next message, which is valid until the next call, or null if the peer has closed.</summary>
    /// <exception cref="InvalidDataException">The message is too large.</exception>
    public async Task<(WebSocketMessageType Type, ReadOnlyMemory<byte> Bytes)?> ReceiveAsync(
        CancellationToken cancellationToken)
    {
        _received.ResetWrittenCount();
        while (true)
        {
            var part = await socket.ReceiveAsync(_received.GetMemory(1024), cancellationToken);
            if (part.MessageType == WebSocketMessageType.Close) return null;
            _received.Advance(part.Count);
            if (_received.WrittenCount > receivedSizeMaxBytes)
            {
                throw new InvalidDataException($"a message is larger than {receivedSizeMaxBytes} bytes");
            }

            if (part.EndOfMessage) return (part.MessageType, _received.WrittenMemory);
        }
    }
}
