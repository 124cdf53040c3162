using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>
/// A store backed by an external etcd cluster. etcd persists and orders all writes, and reads are served from a local
/// mirror.
/// </summary>
/// <remarks>
/// Revisions, versions and leases are etcd's. Thread-safe. Canceling a call only stops the wait: a submitted proposal
/// may still be committed. See ADR 18 for the differences from the embedded store.
/// </remarks>
public sealed class EtcdStore : IReplicatedStore, IAsyncDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    // Fail over if a member does not respond within this time. An etcd election takes about a second.
    private static readonly TimeSpan ReadTryTimeout = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stopping = new();
    private readonly EtcdStoreOptions _options;
    private readonly EtcdEndpoints _endpoints;
    private readonly Mirror _mirror;
    private readonly MirrorFeed _feed;
    private readonly ReadIndex _readIndex;
    private readonly RevisionWaiter _revisionWaiter;
    private readonly LeaseClock _leases;
    private readonly EtcdCommands _proposals;
    private readonly LeaderElector _elector;
    private readonly List<Task> _work = [];

    private EtcdStore(EtcdStoreOptions options)
    {
        var layout = new KeyLayout(options.Prefix);
        _options = options;
        _endpoints = new EtcdEndpoints(options.Endpoints, options.Credentials, options.Login);
        _mirror = new Mirror(layout);
        _feed = new MirrorFeed(_endpoints, layout, _mirror, options);
        _readIndex = new ReadIndex(
            _endpoints, layout, options.RequestTimeout < ReadTryTimeout ? options.RequestTimeout : ReadTryTimeout);
        _revisionWaiter = new RevisionWaiter(_endpoints, layout, _mirror, _feed, options);
        _leases = new LeaseClock(_endpoints, _mirror, options);
        _mirror.LeaseSeen = _leases.Seen;
        _proposals = new EtcdCommands(_endpoints, layout, _mirror, _revisionWaiter, _leases, options);
        _elector = new LeaderElector(_endpoints, layout, _mirror, options);
        Start(_feed.RunAsync);
        Start(_leases.RunAsync);
        if (options.HistoryDuration is { } history)
        {
            Start(stop => new EtcdCompactor(_endpoints, layout, this, options).RunAsync(history, stop));
        }
    }

    public StoreView Latest => _mirror.View.Value;

    public Leadership Leadership => _elector.Leadership;

    public IReadOnlyList<MemberStatus> Members => _elector.Members;

    /// <summary>The ID of the etcd cluster.</summary>
    public ulong ClusterId => _feed.ClusterId;

    /// <summary>
    /// Completes when the mirror is loaded. While etcd is unavailable, logs a warning and keeps waiting.
    /// </summary>
    public static async Task<EtcdStore> OpenAsync(EtcdStoreOptions options, CancellationToken cancellationToken)
    {
        var store = new EtcdStore(options);
        try
        {
            await store._feed.Loaded.WaitAsync(cancellationToken);
            // Campaign only after loading, because a leader needs the full state.
            store.Start(store._elector.RunAsync);
            return store;
        }
        catch
        {
            await store.DisposeAsync();
            throw;
        }
    }

    public async ValueTask<StoreView> ReadAsync(CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(_options.RequestTimeout);
        try
        {
            var seen = _mirror.Revision;
            var revision = await GetRevisionAsync(timeout.Token);
            if (revision < seen)
            {
                _options.Fatal(
                    new InvalidOperationException(
                        $"etcd's quorum is at revision {revision}, but revision {seen} was seen here: etcd has " +
                        "lost acknowledged writes"));
            }

            await _revisionWaiter.WaitAsync(revision, timeout.Token);
            return Latest;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new StoreUnavailableException(
                $"etcd at {_endpoints} did not return its latest state in {_options.RequestTimeout.TotalSeconds} s");
        }
        catch (ObjectDisposedException)
        {
            throw new StoreUnavailableException("the server is stopping");
        }
    }

    public async Task<ProposalOutcome> ProposeAsync(Command command, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return await _proposals.ProposeAsync(command).WaitAsync(cancellationToken);
    }

    public async Task<ProposalOutcome> ProposeInTermAsync(
        Command command, long term, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (!Leadership.IsLeader) return new ProposalOutcome.Fenced();
        return await _proposals.ProposeAsync(command, term).WaitAsync(cancellationToken);
    }

    public async ValueTask WaitForChangeAsync(Revision after, CancellationToken cancellationToken) =>
        await _mirror.View.WaitAsync(view => view.Revision > after, cancellationToken);

    public ValueTask<Leadership> WaitForLeadershipChangeAsync(Leadership seen, CancellationToken cancellationToken) =>
        _elector.WaitForChangeAsync(seen, cancellationToken);

    public TimeSpan? LeaseRemaining(LeaseId lease) => _leases.Remaining(lease);

    /// <summary>Resigns leadership first, so that another server can take over immediately.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stopping.IsCancellationRequested) return;
        await _stopping.CancelAsync();
        await Task.WhenAll(_work);
        _endpoints.Dispose();
        await _readIndex.IdleAsync();
        _stopping.Dispose();
    }

    /// <summary>Returns the current revision from the first member that responds.</summary>
    private async Task<Revision> GetRevisionAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await _readIndex.GetRevisionAsync().WaitAsync(cancellationToken);
            }
            catch (RpcException failed)
            {
                if (!CallFailure.ShouldFailOver(failed))
                {
                    throw new StoreUnavailableException($"etcd rejected a read: {failed.Status.Detail}");
                }

                await Task.Delay(RetryDelay, _options.TimeProvider, cancellationToken);
            }
        }
    }

    private void Start(Func<CancellationToken, Task> work) => _work.Add(Task.Run(async () =>
    {
        try
        {
            await work(_stopping.Token);
        }
        catch (Exception bug)
        {
            _options.Fatal(bug);
        }
    }));
}
