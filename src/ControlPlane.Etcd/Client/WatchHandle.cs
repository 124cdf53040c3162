using ControlPlane.Etcd.Protocol;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>A handle to an open watch stream, for callers other than its reader.</summary>
internal sealed class WatchHandle(
    AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, CancellationTokenSource ending,
    bool sendsProgressInOrder) : IDisposable
{
    private readonly SemaphoreSlim _writing = new(1);
    private volatile bool _isClosed;

    /// <summary>
    /// True if a response to <see cref="RequestProgressAsync"/> is guaranteed to follow all events up to its revision.
    /// </summary>
    public bool SendsProgressInOrder => sendsProgressInOrder;

    public async Task RequestProgressAsync()
    {
        await _writing.WaitAsync();
        try
        {
            if (!_isClosed)
            {
                await call.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            }
        }
        catch (Exception broken) when (broken is RpcException or InvalidOperationException or OperationCanceledException
            or IOException)
        {
            // The stream is closed. Its reader opens a new one.
            _isClosed = true;
        }
        finally
        {
            _writing.Release();
        }
    }

    public void Cancel()
    {
        try
        {
            if (!_isClosed) ending.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The stream closed concurrently.
            _isClosed = true;
        }
    }

    public void Dispose() => _isClosed = true;
}
