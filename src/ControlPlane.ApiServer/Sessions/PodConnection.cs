using System.Net.WebSockets;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>A TCP connection that an agent relays, as a stream. Asynchronous only; one reader and one writer at a time.
/// Throws <see cref="IOException"/> when the connection breaks.</summary>
internal sealed class PodConnection(AgentSession session) : SequentialStream
{
    private bool _hasEnded;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (_hasEnded) return 0;
        try
        {
            var part = await session.ReceiveAsync(buffer, cancellationToken);
            // An empty message ends this direction. A read into an empty buffer also returns 0, but ends no message.
            _hasEnded = part is { Count: 0, EndOfMessage: true };
            return part.Count;
        }
        catch (Exception broken) when (broken is WebSocketException or ObjectDisposedException)
        {
            throw new IOException("the connection to the pod was reset", broken);
        }
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!buffer.IsEmpty) await SendAsync(buffer, cancellationToken);
    }

    /// <summary>Half-closes the connection: the pod reads EOF and can still write.</summary>
    public Task ShutdownSendAsync(CancellationToken cancellationToken) => SendAsync(default, cancellationToken);

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    protected override void Dispose(bool disposing)
    {
        if (disposing) session.Abort();
        base.Dispose(disposing);
    }

    private async Task SendAsync(ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        try
        {
            await session.SendAsync(message, isLast: true, cancellationToken);
        }
        catch (Exception broken) when (broken is WebSocketException or ObjectDisposedException)
        {
            throw new IOException("the connection to the pod was reset", broken);
        }
    }
}
