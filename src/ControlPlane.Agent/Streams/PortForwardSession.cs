using System.Net.Sockets;
using System.Net.WebSockets;

namespace ControlPlane.Agent.Streams;

/// <summary>Relays one forwarded TCP connection to and from the API server.</summary>
internal sealed class PortForwardSession(WebSocket socket, Socket connection)
{
    private const int PartSizeBytes = 32 * 1024;

    /// <summary>Completes when both directions are closed or either side disconnects.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var closing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var receiving = ReceiveAsync(closing);
        try
        {
            var buffer = new byte[PartSizeBytes];
            for (var count = -1; count != 0;)
            {
                count = await connection.ReceiveAsync(buffer, closing.Token);

                // An empty message signals EOF in this direction.
                await socket.SendAsync(
                    buffer.AsMemory(0, count), WebSocketMessageType.Binary, endOfMessage: true, closing.Token);
            }
        }
        catch (Exception exception)
            when (exception is SocketException or WebSocketException or OperationCanceledException)
        {
            // The API server or the pod disconnected. Cancel the receive loop, so that the API server notices.
            await closing.CancelAsync();
        }

        await receiving;
    }

    private async Task ReceiveAsync(CancellationTokenSource closing)
    {
        try
        {
            var buffer = new byte[PartSizeBytes];
            while (await socket.ReceiveAsync(buffer.AsMemory(), closing.Token) is var part
                && part.MessageType != WebSocketMessageType.Close)
            {
                for (var rest = buffer.AsMemory(0, part.Count); !rest.IsEmpty;)
                {
                    rest = rest[await connection.SendAsync(rest, closing.Token)..];
                }

                if (part is { Count: 0, EndOfMessage: true }) connection.Shutdown(SocketShutdown.Send);
            }
        }
        catch (Exception exception)
            when (exception is SocketException or WebSocketException or OperationCanceledException)
        {
            // One side disconnected.
        }

        await closing.CancelAsync();
    }
}
