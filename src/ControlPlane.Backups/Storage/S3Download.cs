using Amazon.S3.Model;

namespace ControlPlane.Backups.Storage;

/// <summary>The content of an S3 object. After a cut or a stall, it continues with a request for the rest.</summary>
/// <param name="requestFrom">Requests the same version of the object from an offset.</param>
internal sealed class S3Download(
    GetObjectResponse first, Func<long, CancellationToken, Task<GetObjectResponse>> requestFrom, S3Timeouts timeouts)
    : Stream
{
    private const int AttemptsWithoutProgressMax = 10;

    private readonly long _sizeBytes = first.ContentLength;
    private GetObjectResponse _response = first;
    private long _offset;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => _sizeBytes;

    public override long Position { get => _offset; set => throw new NotSupportedException(); }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (buffer.IsEmpty || _offset == _sizeBytes) return 0;
        for (var attempts = 1; ; attempts++)
        {
            if (await TryReadAsync(buffer, cancellationToken) is { } count)
            {
                _offset += count;
                return count;
            }

            if (attempts == AttemptsWithoutProgressMax)
            {
                throw new IOException($"the download of {_response.Key} keeps stopping at byte {_offset}; try again");
            }

            _response.Dispose();
            await Task.Delay(timeouts.Backoff.After(attempts, Random.Shared.NextDouble()), cancellationToken);
            _response = await requestFrom(_offset, cancellationToken);
        }
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Flush()
    {
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing) _response.Dispose();
        base.Dispose(disposing);
    }

    // Returns null if the response was cut or has stalled. A response without a length has a negative size.
    private async Task<int?> TryReadAsync(Memory<byte> buffer, CancellationToken stop)
    {
        using var idle = CancellationTokenSource.CreateLinkedTokenSource(stop);
        idle.CancelAfter(timeouts.Timeout);
        try
        {
            var count = await _response.ResponseStream.ReadAsync(buffer, idle.Token);
            return count > 0 || _sizeBytes < 0 ? count : null;
        }
        catch (Exception failure) when (failure is IOException or HttpRequestException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            return null;
        }
    }
}
