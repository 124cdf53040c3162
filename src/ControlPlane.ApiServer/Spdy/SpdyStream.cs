using System.Threading.Channels;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Spdy;

/// <summary>One stream of a connection, open in both directions until each side has said its last.</summary>
internal sealed class SpdyStream(SpdyConnection connection, int id, IReadOnlyDictionary<string, string> headers)
{
    // Parts of at most 32 KiB. When they are not taken, the whole connection waits, as at a Kubernetes server.
    private const int PartsMax = 16;

    // Half of the window with which each stream begins.
    private const int TellAfterBytes = 32 * 1024;

    private readonly Channel<byte[]> _parts = Channel.CreateBounded<byte[]>(
        new BoundedChannelOptions(PartsMax) { SingleReader = true, SingleWriter = true });
    private readonly CancellationTokenSource _aborted = new();
    private int _takenBytes;

    public IReadOnlyDictionary<string, string> Headers => headers;

    /// <summary>The next bytes from the client, or null when it has sent its last or is gone.</summary>
    public async ValueTask<byte[]?> ReadAsync(CancellationToken cancellationToken)
    {
        if (!await _parts.Reader.WaitToReadAsync(cancellationToken)
            || !_parts.Reader.TryRead(out var part))
        {
            return null;
        }

        _takenBytes += part.Length;
        if (_takenBytes >= TellAfterBytes)
        {
            await connection.SendAsync(SpdyFrame.WindowUpdate(id, _takenBytes), cancellationToken);
            await connection.SendAsync(SpdyFrame.WindowUpdate(0, _takenBytes), cancellationToken);
            _takenBytes = 0;
        }

        return part;
    }

    public Task WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken) =>
        data.IsEmpty ? Task.CompletedTask : connection.SendDataAsync(id, data, isLast: false, cancellationToken);

    /// <summary>Says that nothing more comes from this side. Bytes of the client are dropped from now on.</summary>
    public async Task CloseAsync(CancellationToken cancellationToken)
    {
        await connection.SendDataAsync(id, default, isLast: true, cancellationToken);
        connection.Forget(id);
        Abort();
    }

    /// <summary>Says that nothing more comes from this side, and goes on to read.</summary>
    public Task CompleteWritingAsync(CancellationToken cancellationToken) =>
        connection.SendDataAsync(id, default, isLast: true, cancellationToken);

    internal async ValueTask AddAsync(byte[] part, CancellationToken cancellationToken)
    {
        if (_parts.Writer.TryWrite(part)) return;
        try
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _aborted.Token);
            await _parts.Writer.WriteAsync(part, either.Token);
        }
        catch (Exception exception) when (exception is ChannelClosedException
            || exception is OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            // The reader has left; the client has not heard of it yet.
            return;
        }
    }

    internal void CompleteReading() => _parts.Writer.TryComplete();

    internal void Abort()
    {
        _parts.Writer.TryComplete();
        _aborted.Cancel();
    }
}
