using System.Buffers;
using System.Buffers.Text;
using System.Net.WebSockets;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>
/// A client WebSocket that uses one of Kubernetes' <c>channel.k8s.io</c> protocols, in which each message starts with a
/// channel number. In the base64 variants, messages are text: a digit followed by base64.
/// </summary>
/// <param name="protocol">The negotiated subprotocol; "" means the first version.</param>
internal sealed class ChannelSocket(WebSocket socket, string protocol)
{
    /// <summary>The minimum buffer size for <see cref="ReceiveAsync"/>.</summary>
    public const int BufferSizeBytes = 32 * 1024;

    private readonly SemaphoreSlim _sending = new(1, 1);
    private readonly byte[]? _encoded =
        protocol.Contains("base64.", StringComparison.Ordinal) ? new byte[BufferSizeBytes] : null;

    private int _undecodedCount;
    private bool _isMessageStart = true;

    /// <summary>Whether the error channel carries a <c>Status</c> object. Earlier versions have a plain message, and
    /// only for a failure.</summary>
    public bool HasStatus => protocol.StartsWith('v');

    /// <summary>Receives the next message fragment, decoded to binary. Not safe for concurrent calls.</summary>
    /// <exception cref="InvalidDataException">The message is not valid base64.</exception>
    public async ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(
        Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (_encoded is null) return await socket.ReceiveAsync(buffer, cancellationToken);
        var part = await socket.ReceiveAsync(_encoded.AsMemory(_undecodedCount), cancellationToken);
        if (part.MessageType == WebSocketMessageType.Close) return part;
        var input = _encoded.AsSpan(0, _undecodedCount + part.Count);
        var count = 0;
        if (_isMessageStart && !input.IsEmpty)
        {
            buffer.Span[count++] = (byte)(input[0] - '0');
            input = input[1..];
            _isMessageStart = false;
        }

        // A fragment can end in the middle of a four-character group, so carry the remainder over.
        var whole = part.EndOfMessage ? input.Length : input.Length & ~3;
        if (Base64.DecodeFromUtf8(input[..whole], buffer.Span[count..], out _, out var decoded) != OperationStatus.Done)
        {
            throw new InvalidDataException("a message is not base64");
        }

        input[whole..].CopyTo(_encoded);
        _undecodedCount = input.Length - whole;
        _isMessageStart |= part.EndOfMessage;
        return new(count + decoded, WebSocketMessageType.Binary, part.EndOfMessage);
    }

    /// <summary>Sends one message. Thread-safe.</summary>
    public async Task SendAsync(byte channel, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        var size = 1 + (_encoded is null ? data.Length : Base64.GetMaxEncodedToUtf8Length(data.Length));
        await _sending.WaitAsync(cancellationToken);
        var message = ArrayPool<byte>.Shared.Rent(size);
        try
        {
            message[0] = _encoded is null ? channel : (byte)('0' + channel);
            if (_encoded is null) data.CopyTo(message.AsMemory(1));
            else Base64.EncodeToUtf8(data.Span, message.AsSpan(1), out _, out _);
            await socket.SendAsync(message.AsMemory(0, size),
                _encoded is null ? WebSocketMessageType.Binary : WebSocketMessageType.Text, true, cancellationToken);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(message);
            _sending.Release();
        }
    }

    /// <summary>Sends the close frame.</summary>
    public Task CloseAsync(CancellationToken cancellationToken) =>
        socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken);
}
