using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>Gets etcd's current revision with a linearizable read. Concurrent callers share one request.</summary>
internal sealed class ReadIndex(EtcdEndpoints endpoints, KeyLayout layout, TimeSpan timeout)
{
    private readonly Lock _gate = new();
    private TaskCompletionSource<Revision>? _waiting;
    private Task _running = Task.CompletedTask;
    private bool _isRunning;

    /// <summary>Returns a revision at or above that of every write acknowledged before the call.</summary>
    /// <exception cref="RpcException">No etcd member responded.</exception>
    public Task<Revision> GetRevisionAsync()
    {
        lock (_gate)
        {
            // An in-flight request may have been served before this call, so join the next one.
            var batch = _waiting ??= new TaskCompletionSource<Revision>(
                TaskCreationOptions.RunContinuationsAsynchronously);
            if (!_isRunning)
            {
                _isRunning = true;
                _running = Task.Run(RunBatchesAsync);
            }

            return batch.Task;
        }
    }

    /// <summary>Completes when no request is in flight.</summary>
    public Task IdleAsync()
    {
        lock (_gate) return _running;
    }

    private async Task RunBatchesAsync()
    {
        while (true)
        {
            TaskCompletionSource<Revision> batch;
            lock (_gate)
            {
                if (_waiting is null)
                {
                    _isRunning = false;
                    return;
                }

                batch = _waiting;
                _waiting = null;
            }

            var connection = endpoints.Current;
            try
            {
                var response = await connection.Keys.RangeAsync(
                    new RangeRequest { Key = layout.Pulse, CountOnly = true }, deadline: EtcdDeadlines.Deadline(
                        timeout));
                batch.SetResult(new Revision(response.Header.Revision));
            }
            catch (Exception failed) when (failed is RpcException or ObjectDisposedException)
            {
                endpoints.FailOver(connection);
                batch.SetException(failed);
                // Mark the exception as observed, because all callers may have stopped waiting.
                _ = batch.Task.Exception;
            }
        }
    }
}
