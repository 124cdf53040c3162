using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <summary>A streamed response from an agent. Disposing it cancels the request.</summary>
/// <param name="window">
/// The chunks buffered for a slow reader, an even number. An agent that sends more blocks its whole stream.
/// </param>
/// <param name="updateWindow">Called whenever half of the window has been read.</param>
internal sealed class AgentResponse(int window, Func<Task> close, Action? updateWindow = null)
    : ChannelReader<byte[]>, IAsyncDisposable
{
    /// <summary>For a request without <see cref="AgentStreamMessage.Window"/>.</summary>
    public const int DefaultWindow = 256;

    private readonly CancellationTokenSource _closed = new();

    private readonly Channel<byte[]> _chunks = Channel.CreateBounded<byte[]>(
        new BoundedChannelOptions(window) { SingleReader = true, SingleWriter = true });

    private long _readCount;

    public override bool TryRead([MaybeNullWhen(false)] out byte[] item)
    {
        if (!_chunks.Reader.TryRead(out item)) return false;
        if (++_readCount % (window / 2) == 0) updateWindow?.Invoke();
        return true;
    }

    public override ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken = default) =>
        _chunks.Reader.WaitToReadAsync(cancellationToken);

    public async ValueTask AddAsync(byte[] chunk, CancellationToken cancellationToken)
    {
        if (_chunks.Writer.TryWrite(chunk)) return;
        try
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _closed.Token);
            await _chunks.Writer.WriteAsync(chunk, either.Token);
        }
        catch (Exception exception) when (exception is ChannelClosedException
            || (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // The reader has closed, so drop the rest of the log.
            return;
        }
    }

    public void Complete(StreamEnd end) => _chunks.Writer.TryComplete(
        end.Status is { } status ? new ApiException(new ApiStatus(status.Code, status.Reason, status.Message)) : null);

    /// <summary>Fails the reader, unless the response is complete.</summary>
    public void Abort() => _chunks.Writer.TryComplete(new IOException("the agent's stream has ended"));

    public async ValueTask DisposeAsync()
    {
        await _closed.CancelAsync();
        await close();
    }
}
