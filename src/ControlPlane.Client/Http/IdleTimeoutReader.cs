namespace ControlPlane.Client.Http;

/// <summary>
/// Applies an idle timeout to the body of a watch with bookmarks. The server sends a bookmark every minute, so a long
/// silence reveals a connection that a router or tunnel dropped without closing it.
/// </summary>
internal sealed class IdleTimeoutReader : IDisposable
{
    // Allows for two bookmarks that are late or lost while a server is replaced.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(3);

    private readonly Stream _body;
    private readonly CancellationToken _cancellationToken;
    private readonly CancellationTokenSource _timeoutSource;
    private readonly CancellationTokenRegistration _registration;

    public IdleTimeoutReader(Stream body, TimeProvider time, CancellationToken cancellationToken)
    {
        _body = body;
        _cancellationToken = cancellationToken;
        _timeoutSource = new(Timeout.InfiniteTimeSpan, time);
        _registration = cancellationToken.UnsafeRegister(
            static state => ((CancellationTokenSource)state!).Cancel(), _timeoutSource);
    }

    /// <summary>Called when the connection breaks.</summary>
    public Action? OnLost { get; init; }

    public void Dispose()
    {
        _registration.Dispose();
        _timeoutSource.Dispose();
    }

    /// <exception cref="IOException">The idle timeout expired.</exception>
    public ValueTask<int> ReadAsync(Memory<byte> buffer)
    {
        var read = _body.ReadAsync(buffer, _timeoutSource.Token);
        return read.IsCompletedSuccessfully ? read : WaitAsync(read);
    }

    private async ValueTask<int> WaitAsync(ValueTask<int> read)
    {
        _timeoutSource.CancelAfter(IdleTimeout);
        try
        {
            var count = await read;
            // The time that the consumer spends on the event does not count as idle.
            _timeoutSource.CancelAfter(Timeout.InfiniteTimeSpan);
            return count;
        }
        catch (IOException)
        {
            OnLost?.Invoke();
            throw;
        }
        catch (OperationCanceledException) when (!_cancellationToken.IsCancellationRequested)
        {
            throw new IOException(
                $"the server sent nothing for {IdleTimeout.TotalMinutes} minutes, not even a bookmark");
        }
    }
}
