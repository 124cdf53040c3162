using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Etcd.Client;

/// <summary>Keeps a <see cref="Mirror"/> current by list and watch, failing over between etcd members.</summary>
internal sealed class MirrorFeed(EtcdEndpoints endpoints, KeyLayout layout, Mirror mirror, EtcdStoreOptions options)
{
    // With 1 KB objects a page is 500 KB: efficient, but small enough not to delay the member's other responses.
    private const int PageRecords = 500;

    private static readonly TimeSpan BackoffBase = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan BackoffMax = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile WatchHandle? _watch;
    private ulong _clusterId;

    /// <summary>Completes when the initial list is loaded.</summary>
    public Task Loaded => _loaded.Task;

    /// <summary>The ID of the etcd cluster, once <see cref="Loaded"/> has completed.</summary>
    public ulong ClusterId => _clusterId;

    /// <summary>True while a watch is open.</summary>
    public bool IsWatching => _watch is not null;

    /// <summary>
    /// Cancels the current watch and reopens it on the next member. Used when the watch fails to deliver a known
    /// revision.
    /// </summary>
    public void Reopen() => _watch?.Cancel();

    /// <summary>
    /// Requests watch progress. Returns false if no watch is open, or if this etcd may send progress ahead of events.
    /// </summary>
    public async Task<bool> TryRequestProgressAsync()
    {
        if (_watch is not { SendsProgressInOrder: true } watch) return false;
        await watch.RequestProgressAsync();
        return true;
    }

    /// <summary>Runs until canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var mustLoad = true;
        var backoff = BackoffBase;
        string? error = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            var connection = endpoints.Current;
            try
            {
                if (mustLoad)
                {
                    await LoadAsync(connection, cancellationToken);
                    mustLoad = false;
                    _loaded.TrySetResult();
                }

                await WatchAsync(connection, OnWatchCreated, cancellationToken);
                endpoints.FailOver(connection);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (RpcException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (EventsLostException lost)
            {
                options.Logger.LogWarning("reloading all keys from etcd: {Reason}", lost.Message);
                mustLoad = true;
            }
            catch (Exception failed) when (failed is RpcException or OperationCanceledException or IOException)
            {
                endpoints.FailOver(connection);
                var reason = failed is RpcException rpc ? rpc.Status.Detail : failed.Message;
                var isDenied = reason.Contains("authentication failed") || reason.Contains("user name is empty")
                    || reason.Contains("permission denied");
                if (isDenied) reason += "; check --etcd-user and --etcd-password-file, and the user's role";
                if (error is null || (isDenied && reason != error))
                {
                    options.Logger.LogWarning("cannot watch etcd at {Endpoint}: {Reason}", connection.Endpoint, reason);
                }

                error = reason;
            }

            // Add up to 50% jitter, so that the servers do not all reconnect at once.
            await Task.Delay(backoff * (1 + Random.Shared.NextDouble() / 2), options.TimeProvider, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            backoff = backoff * 2 < BackoffMax ? backoff * 2 : BackoffMax;
        }

        void OnWatchCreated()
        {
            backoff = BackoffBase;
            if (error is not null) options.Logger.LogInformation("resumed watching etcd");
            error = null;
        }
    }

    /// <summary>Lists all keys under the prefix at one revision, with pagination.</summary>
    private async Task LoadAsync(EtcdConnection connection, CancellationToken cancellationToken)
    {
        var records = new List<KeyValue>();
        var request = new RangeRequest { Key = layout.First, RangeEnd = layout.End, Limit = PageRecords };
        while (true)
        {
            RangeResponse page;
            try
            {
                page = await connection.Keys.RangeAsync(
                    request, deadline: Deadline(), cancellationToken: cancellationToken);
            }
            catch (RpcException compacted) when (compacted.StatusCode == StatusCode.OutOfRange)
            {
                throw new EventsLostException($"revision {request.Revision} was compacted while it was read");
            }

            VerifyCluster(connection, page.Header);
            if (request.Revision == 0) request.Revision = page.Header.Revision;
            records.AddRange(page.Kvs);
            if (!page.More) break;
            request.Key = ByteString.CopyFrom([.. page.Kvs[^1].Key.Span, 0]);
        }

        var revision = new Revision(request.Revision);
        // The store's revision must never decrease.
        if (revision < mirror.Revision)
        {
            throw new IOException(
                $"etcd is at revision {revision}, but revision {mirror.Revision} was seen; waiting for a member " +
                "that has it");
        }

        mirror.Load(revision, records);
    }

    private async Task WatchAsync(EtcdConnection connection, Action onCreated, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var status = await connection.Maintenance.StatusAsync(
            new StatusRequest(), deadline: Deadline(), cancellationToken: ending.Token);
        await VerifyHistoryAsync(connection, ending.Token);
        using var call = connection.Watches.Watch(EtcdConnection.RequireLeader(), cancellationToken: ending.Token);
        using var watch = new WatchHandle(call, ending, EtcdVersion.SendsProgressInOrder(status.Version));
        await call.RequestStream.WriteAsync(new WatchRequest
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = layout.First,
                RangeEnd = layout.End,
                // Start at the known revision, not the next. etcd accepts a watch that starts at the compaction
                // revision, but omits that revision's deletions (etcd-io/etcd#19179). This way, either all new events
                // are above the compaction or etcd reports it.
                StartRevision = Math.Max(1, mirror.Revision.Value),
                ProgressNotify = true,
                Fragment = true,
            },
        });
        try
        {
            var batch = new WatchBatch(mirror);
            // Treat a member that accepts the stream but never responds as failed.
            ending.CancelAfter(options.RequestTimeout);
            while (await call.ResponseStream.MoveNext(ending.Token))
            {
                var response = call.ResponseStream.Current;
                if (response.Created)
                {
                    ending.CancelAfter(Timeout.InfiniteTimeSpan);
                    VerifyCluster(connection, response.Header);
                    _watch = watch;
                    onCreated();
                }

                batch.Add(response);
            }
        }
        finally
        {
            _watch = null;
        }
    }

    // A restore can keep the cluster ID, and new writes then reuse the revisions that it has discarded. A watch would
    // resume without an error, and leave the lost writes in the mirror.
    private async Task VerifyHistoryAsync(EtcdConnection connection, CancellationToken cancellationToken)
    {
        if (mirror.LastPut is not { } known) return;
        var seen = mirror.Revision;
        var head = await ReadAsync(revision: 0);
        VerifyCluster(connection, head.Header);
        if (head.Header.Revision >= seen.Value && await HasKnownPutAsync()) return;
        options.Fatal(new InvalidOperationException(
            $"etcd at {connection.Endpoint} has lost writes up to revision {seen}, which this server has seen; restart "
            + "every server after etcd was restored from a snapshot"));
        throw new IOException($"{connection.Endpoint} has another history");

        async Task<bool> HasKnownPutAsync()
        {
            try
            {
                var past = await ReadAsync(known.ModRevision);
                return past.Kvs is [var found] && found.ModRevision == known.ModRevision && found.Value == known.Value;
            }
            catch (RpcException compacted) when (compacted.StatusCode == StatusCode.OutOfRange)
            {
                // A compaction is normal. If it has passed the mirror's revision, the watch fails and causes a reload.
                return true;
            }
        }

        async Task<RangeResponse> ReadAsync(long revision) => await connection.Keys.RangeAsync(
            new RangeRequest { Key = known.Key, Revision = revision }, EtcdConnection.RequireLeader(), Deadline(),
            cancellationToken);
    }

    private void VerifyCluster(EtcdConnection connection, ResponseHeader header)
    {
        if (_clusterId == 0) _clusterId = header.ClusterId;
        if (_clusterId == header.ClusterId) return;
        options.Fatal(new InvalidOperationException(
            $"{connection.Endpoint} belongs to etcd cluster {header.ClusterId:x}, but this server uses cluster " +
            $"{_clusterId:x}; specify members of one cluster, or restart after etcd was restored from a snapshot"));
        throw new IOException($"{connection.Endpoint} belongs to another etcd cluster");
    }

    private DateTime Deadline() => EtcdDeadlines.Deadline(options.RequestTimeout);
}
