using ControlPlane.Etcd.Protocol;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>A handle to an open watch stream, for callers other than its reader.</summary>
internal sealed class OpenWatch(
    AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, CancellationTokenSource ending,
    bool tellsProgress) : IDisposable
{
    private readonly SemaphoreSlim _writing = new(1);
    private volatile bool _isOver;

    /// <summary>
    /// True if a response to <see cref="AskProgressAsync"/> is guaranteed to follow all events up to its revision.
    /// </summary>
    public bool TellsProgress => tellsProgress;

    public async Task AskProgressAsync()
    {
        await _writing.WaitAsync();
        try
        {
            if (!_isOver)
            {
                await call.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            }
        }
        catch (Exception broken) when (broken is RpcException or InvalidOperationException or OperationCanceledException
            or IOException)
        {
            // The stream is closed. Its reader opens a new one.
            _isOver = true;
        }
        finally
        {
            _writing.Release();
        }
    }

    public void GiveUp()
    {
        try
        {
            if (!_isOver) ending.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The stream closed concurrently.
            _isOver = true;
        }
    }

    public void Dispose() => _isOver = true;
}
