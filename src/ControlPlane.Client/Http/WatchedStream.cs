namespace ControlPlane.Client.Http;

/// <summary>
/// Applies an idle timeout to the body of a watch with bookmarks. The server sends a bookmark every minute, so a long
/// silence reveals a connection that a router or tunnel dropped without closing it.
/// </summary>
internal sealed class WatchedStream : IDisposable
{
    // Allows for two bookmarks that are late or lost while a server is replaced.
    private static readonly TimeSpan SilenceMax = TimeSpan.FromMinutes(3);

    private readonly Stream _body;
    private readonly CancellationToken _cancelled;
    private readonly CancellationTokenSource _ending;
    private readonly CancellationTokenRegistration _registration;

    public WatchedStream(Stream body, TimeProvider time, CancellationToken cancellationToken)
    {
        (_body, _cancelled) = (body, cancellationToken);
        _ending = new(Timeout.InfiniteTimeSpan, time);
        _registration = cancellationToken.UnsafeRegister(
            static state => ((CancellationTokenSource)state!).Cancel(), _ending);
    }

    public void Dispose()
    {
        _registration.Dispose();
        _ending.Dispose();
    }

    /// <exception cref="IOException">The idle timeout expired.</exception>
    public ValueTask<int> ReadAsync(Memory<byte> buffer)
    {
        var read = _body.ReadAsync(buffer, _ending.Token);
        return read.IsCompletedSuccessfully ? read : WaitAsync(read);
    }

    private async ValueTask<int> WaitAsync(ValueTask<int> read)
    {
        _ending.CancelAfter(SilenceMax);
        try
        {
            var count = await read;
            // The time that the consumer spends on the event does not count as idle.
            _ending.CancelAfter(Timeout.InfiniteTimeSpan);
            return count;
        }
        catch (OperationCanceledException) when (!_cancelled.IsCancellationRequested)
        {
            throw new IOException(
                $"the server sent nothing for {SilenceMax.TotalMinutes} minutes, not even a bookmark");
        }
    }
}
