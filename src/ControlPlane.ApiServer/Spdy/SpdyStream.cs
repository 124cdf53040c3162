using System.Threading.Channels;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Spdy;

/// <summary>A bidirectional SPDY stream. Each direction is closed separately.</summary>
internal sealed class SpdyStream(SpdyConnection connection, int id, IReadOnlyDictionary<string, string> headers)
{
    // Chunks are at most 32 KiB. When the buffer is full the whole connection blocks, as in kube-apiserver.
    private const int PartsMax = 16;

    // Half of a stream's initial window.
    private const int WindowUpdateThresholdBytes = 32 * 1024;

    private readonly Channel<byte[]> _parts = Channel.CreateBounded<byte[]>(
        new BoundedChannelOptions(PartsMax) { SingleReader = true, SingleWriter = true });
    private readonly CancellationTokenSource _aborted = new();
    private int _consumedBytes;

    public IReadOnlyDictionary<string, string> Headers => headers;

    /// <summary>
    /// Returns the next bytes from the client, or null at the end of the stream or after a disconnect.
    /// </summary>
    public async ValueTask<byte[]?> ReadAsync(CancellationToken cancellationToken)
    {
        if (!await _parts.Reader.WaitToReadAsync(cancellationToken)
            || !_parts.Reader.TryRead(out var part))
        {
            return null;
        }

        _consumedBytes += part.Length;
        if (_consumedBytes >= WindowUpdateThresholdBytes)
        {
            await connection.SendAsync(SpdyFrame.WindowUpdate(id, _consumedBytes), cancellationToken);
            await connection.SendAsync(SpdyFrame.WindowUpdate(0, _consumedBytes), cancellationToken);
            _consumedBytes = 0;
        }

        return part;
    }

    public Task WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken) =>
        data.IsEmpty ? Task.CompletedTask : connection.SendDataAsync(id, data, isLast: false, cancellationToken);

    /// <summary>Closes the stream. Further data from the client is dropped.</summary>
    public async Task CloseAsync(CancellationToken cancellationToken)
    {
        await connection.SendDataAsync(id, default, isLast: true, cancellationToken);
        connection.RemoveStream(id);
        Abort();
    }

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
            // The reader has closed, and the client has not noticed yet.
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
