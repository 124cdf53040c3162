using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>Waits until the mirror reaches a revision that etcd is known to have.</summary>
/// <remarks>
/// If only this control plane writes to etcd, the watch delivers every revision, and waiting suffices. A revision
/// written by another etcd user produces no event. In that case this requests watch progress. If this etcd sends
/// progress out of order (<see cref="EtcdVersion"/>), it instead writes a marker key, whose event arrives in order.
/// </remarks>
internal sealed class RevisionWaiter(
    EtcdEndpoints endpoints, KeyLayout layout, Mirror mirror, MirrorFeed feed, EtcdStoreOptions options)
{
    // Ten times the usual event latency, so that reads on a dedicated etcd never cause a write.
    private static readonly TimeSpan ProgressRequestDelay = TimeSpan.FromMilliseconds(20);

    // If the watch has not delivered this server's own write by then, reopen it on another member.
    private static readonly TimeSpan WatchTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private Task<Revision?>? _pulsing;
    private Revision _expected;

    private Revision Expected
    {
        get
        {
            lock (_gate) return _expected;
        }
    }

    /// <exception cref="OperationCanceledException">The wait was canceled.</exception>
    public async Task WaitAsync(Revision revision, CancellationToken cancellationToken)
    {
        if (await TryWaitAsync(revision, ProgressRequestDelay, cancellationToken)) return;
        for (var waited = TimeSpan.Zero; ;)
        {
            if (await feed.TryRequestProgressAsync())
            {
                if (await TryWaitAsync(revision, ProgressRequestDelay, cancellationToken)) return;
                if ((waited += ProgressRequestDelay) < WatchTimeout) continue;
                waited = TimeSpan.Zero;
                feed.Reopen();
                continue;
            }

            // Progress cannot be requested without an open watch.
            if (!feed.IsWatching)
            {
                if (await TryWaitAsync(revision, RetryDelay, cancellationToken)) return;
                continue;
            }

            // Skip the marker write if an event at or above the revision is already expected.
            var isExpected = Expected >= revision || await PulseAsync() is not null;
            if (await TryWaitAsync(revision, isExpected ? WatchTimeout : RetryDelay, cancellationToken)) return;
            if (isExpected) feed.Reopen();
        }
    }

    /// <summary>Records a revision under the prefix that the watch will deliver.</summary>
    public void Expect(Revision revision)
    {
        lock (_gate)
        {
            if (revision > _expected) _expected = revision;
        }
    }

    private async Task<bool> TryWaitAsync(Revision revision, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (mirror.Revision >= revision) return true;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(timeout);
        try
        {
            await mirror.View.WaitAsync(view => view.Revision >= revision, limit.Token);
            return true;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <returns>The revision of the write, or null if it failed.</returns>
    private Task<Revision?> PulseAsync()
    {
        lock (_gate)
        {
            if (_pulsing is null || _pulsing.IsCompleted) _pulsing = WriteAsync();
            return _pulsing;
        }
    }

    private async Task<Revision?> WriteAsync()
    {
        var connection = endpoints.Current;
        try
        {
            var written = await connection.Keys.PutAsync(
                new PutRequest { Key = layout.Pulse }, deadline: EtcdDeadlines.Deadline(options.RequestTimeout));
            var revision = new Revision(written.Header.Revision);
            Expect(revision);
            return revision;
        }
        catch (Exception failed) when (failed is RpcException or ObjectDisposedException)
        {
            endpoints.FailOver(connection);
            return null;
        }
    }
}
