using System.Threading.Channels;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <summary>A streamed response from an agent. Disposing it cancels the request.</summary>
internal sealed class AgentResponse(Func<Task> close) : IAsyncDisposable
{
    // The chunks buffered for a slow log reader. Beyond that the whole stream blocks, which applies backpressure to the
    // agent.
    private const int ChunksMax = 256;

    private readonly CancellationTokenSource _closed = new();

    public Channel<byte[]> Chunks { get; } = Channel.CreateBounded<byte[]>(
        new BoundedChannelOptions(ChunksMax) { SingleReader = true, SingleWriter = true });

    public async ValueTask AddAsync(byte[] chunk, CancellationToken cancellationToken)
    {
        if (Chunks.Writer.TryWrite(chunk)) return;
        try
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _closed.Token);
            await Chunks.Writer.WriteAsync(chunk, either.Token);
        }
        catch (Exception exception) when (exception is ChannelClosedException
            || (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // The reader has closed, so drop the rest of the log.
            return;
        }
    }

    public void Complete(StreamEnd end) => Chunks.Writer.TryComplete(
        end.Status is { } status ? new ApiException(new ApiStatus(status.Code, status.Reason, status.Message)) : null);

    /// <summary>Fails the reader, unless the response is complete.</summary>
    public void Abort() => Chunks.Writer.TryComplete(new IOException("the agent's stream has ended"));

    public async ValueTask DisposeAsync()
    {
        await _closed.CancelAsync();
        await close();
    }
}
