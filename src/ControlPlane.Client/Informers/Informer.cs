using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Http;

namespace ControlPlane.Client.Informers;

/// <summary>
/// Keeps a cache of one kind up to date. It lists, then watches, resumes after a disconnect, and relists if its
/// revision has been compacted. Only <see cref="RunAsync"/> writes, and any thread may read <see cref="Cache"/>.
/// </summary>
public sealed class Informer
{
    // Large enough to publish a burst at once, and small enough not to delay handlers noticeably.
    private const int BatchMax = 512;

    private static readonly TimeSpan BookmarkRetryDelayMin = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan BookmarkRetryDelayMax = TimeSpan.FromSeconds(1);

    private readonly IResourceClient _client;
    private readonly ListQuery _query;
    private readonly Backoff _backoff;
    private readonly TimeProvider _time;
    private readonly Random _random;
    private readonly Lock _delivery = new();
    private readonly TaskCompletionSource _synced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ImmutableArray<Action<CacheChange>> _handlers = [];
    private ImmutableArray<Informer> _mirrors = [];
    private volatile ObjectCache _cache;
    private bool _isDelivering;
    private long _arrivingBytes;

    // Completed when the cache advances. Null if no caller is waiting.
    private TaskCompletionSource? _advanced;

    /// <summary>Creates an informer.</summary>
    /// <param name="query">The objects to cache. Defaults to all.</param>
    /// <param name="indexes">
    /// The indexes besides namespace and name. Defaults to <see cref="ObjectIndex.ControllerOwner"/>.
    /// </param>
    /// <param name="time">Defaults to the system clock.</param>
    /// <param name="chance">The random source for jitter. Defaults to <c>Random.Shared</c>.</param>
    public Informer(
        IResourceClient client,
        ResourceDescriptor resource,
        ListQuery? query = null,
        ImmutableArray<ObjectIndex>? indexes = null,
        Backoff? backoff = null,
        TimeProvider? time = null,
        Random? chance = null)
    {
        _client = client;
        Resource = resource;
        _query = query ?? ListQuery.All;
        _backoff = backoff ?? Backoff.Connections;
        _time = time ?? TimeProvider.System;
        _random = chance ?? Random.Shared;
        _cache = ObjectCache.Empty(indexes ?? [ObjectIndex.ControllerOwner]);
    }

    public ResourceDescriptor Resource { get; }

    /// <summary>
    /// An immutable snapshot of the cached objects, which is empty until the first list. Holding it does not block the
    /// informer.
    /// </summary>
    public ObjectCache Cache => _cache;

    /// <summary>Whether the initial list has been loaded. Once true, it stays true.</summary>
    public bool HasSynced => _synced.Task.IsCompleted;

    /// <summary>The revision the cache has reached.</summary>
    public long Revision => _cache.Revision;

    /// <summary>
    /// Called with each error that interrupts a list or watch, for logging. The informer retries automatically.
    /// </summary>
    public Action<Exception>? OnInterrupted { get; init; }

    /// <summary>
    /// Called when a handler throws, after which delivery continues. If null, the exception propagates from
    /// <see cref="RunAsync"/>.
    /// </summary>
    public Action<CacheChange, Exception>? OnHandlerFailed { get; init; }

    /// <summary>
    /// Whether the cache stores only each object's name, UID and <c>resourceVersion</c>. Handlers that subscribe before
    /// the informer starts still receive each new state in full.
    /// </summary>
    public bool KeepsNamesOnly { get; init; }

    /// <summary>The size of the JSON in the cache and in a list that is arriving over HTTP.</summary>
    internal long SizeBytes => _cache.SizeBytes + Volatile.Read(ref _arrivingBytes);

    internal ListQuery Query => _query;

    /// <summary>If set, it runs instead of the list and the watch, and calls <see cref="MirrorToAsync"/>.</summary>
    internal Func<Informer, CancellationToken, Task>? Feed { get; init; }

    /// <summary>Completes when the initial list is in the cache and has been delivered to the handlers.</summary>
    public Task WhenSynced(CancellationToken cancellationToken) => _synced.Task.WaitAsync(cancellationToken);

    /// <summary>
    /// Waits until the cache reaches a revision that the server has issued. It requests bookmarks, so this also works
    /// for a kind without changes.
    /// </summary>
    /// <returns>False, without waiting, if the client cannot request bookmarks, as over HTTP.</returns>
    public async Task<bool> CatchUpAsync(long revision, CancellationToken cancellationToken)
    {
        var retryDelay = BookmarkRetryDelayMin;
        while (Revision < revision)
        {
            var move = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            move = Interlocked.CompareExchange(ref _advanced, move, null) ?? move;
            if (Revision >= revision) break;
            if (!_client.AskForBookmark(Resource)) return false;
            // Request again after a delay, because the watch may be restarting or may itself be behind.
            using var delayCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            await Task.WhenAny(move.Task, Task.Delay(retryDelay, _time, delayCancellation.Token));
            delayCancellation.Cancel();
            cancellationToken.ThrowIfCancellationRequested();
            retryDelay = retryDelay * 2 < BookmarkRetryDelayMax ? retryDelay * 2 : BookmarkRetryDelayMax;
        }

        return true;
    }

    /// <summary>
    /// Subscribes a handler. It receives an addition for each cached object, and then every change in order. The cache
    /// already reflects a change when the handler is called. Handlers run one at a time on the informer's task and must
    /// be fast, typically just enqueuing a key.
    /// </summary>
    /// <returns>A subscription that is canceled by disposing it.</returns>
    public IDisposable OnChange(Action<CacheChange> handler)
    {
        lock (_delivery)
        {
            foreach (var item in _cache.All()) Deliver(handler, new(null, item));
            _handlers = _handlers.Add(handler);
        }

        return new Subscription(this, handler);
    }

    /// <summary>
    /// Runs until canceled, and then completes normally. It fails only if a handler throws and
    /// <see cref="OnHandlerFailed"/> is null.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var stream = new ListWatch(_backoff, _time, _random)
        {
            IsRetryable = error => !_isDelivering && error is not InvariantViolationException,
            OnInterrupted = OnInterrupted,
        };
        try
        {
            await (Feed?.Invoke(this, cancellationToken) ?? stream.RunAsync(
                () => ListAsync(cancellationToken), _ => WatchAsync(stream, cancellationToken), cancellationToken));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return;
        }
    }

    /// <summary>Gives another informer this cache as its initial list, and then each change until canceled.</summary>
    internal async Task MirrorToAsync(Informer mirror, CancellationToken cancellationToken)
    {
        lock (_delivery)
        {
            mirror.Publish(_cache, _cache.All().Select(item => new CacheChange(null, item)));
            mirror._synced.SetResult();
            _mirrors = _mirrors.Add(mirror);
        }

        try
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);
        }
        finally
        {
            lock (_delivery) _mirrors = _mirrors.Remove(mirror);
        }
    }

    private async Task<long> ListAsync(CancellationToken cancellationToken)
    {
        // Indexing more can take seconds, which is too long to block a thread of the pool.
        const int InlineItemsMax = 4000;
        Volatile.Write(ref _arrivingBytes, 0);
        var list = await (_client is HttpResourceClient http
            ? http.ListAsync(Resource, _query, CachedIfUnchanged, cancellationToken)
            : _client.ListAsync(Resource, _query, cancellationToken));
        Volatile.Write(ref _arrivingBytes, 0);
        if (list.Items.Count <= InlineItemsMax) Replace(list);
        else await Task.Factory.StartNew(() => Replace(list), TaskCreationOptions.LongRunning);
        _synced.TrySetResult();
        return list.Revision;
    }

    // A relist would otherwise hold every object twice.
    private ResourceObject CachedIfUnchanged(ResourceObject listed)
    {
        var cached = _cache.Get(listed.Namespace, listed.Name);
        if (cached is not null && cached.Content.Span.SequenceEqual(listed.Content.Span)) return cached;
        Interlocked.Add(ref _arrivingBytes, listed.Content.Length);
        return listed;
    }

    private async Task WatchAsync(ListWatch stream, CancellationToken cancellationToken)
    {
        var batch = new List<WatchEvent>();
        var watch = _client is HttpResourceClient http && _query.IsCompact && Resource == EndpointSlice.Resource
            ? http.WatchAsync(Resource, _query, _cache.Revision, new(_cache.All()), cancellationToken)
            : _client.WatchAsync(Resource, _query, _cache.Revision, cancellationToken);
        await using var events = watch.GetAsyncEnumerator(cancellationToken);
        var hasMoved = await events.MoveNextAsync();
        while (hasMoved)
        {
            batch.Add(events.Current);
            var next = events.MoveNextAsync();
            // Batch the events that have already arrived, so that a burst is published once.
            if (batch.Count < BatchMax && next.IsCompletedSuccessfully)
            {
                hasMoved = next.Result;
                continue;
            }

            try
            {
                Apply(stream, batch);
            }
            catch
            {
                // The enumerator cannot be disposed while MoveNextAsync is pending, and that call may never complete.
                // Leave it to the caller's cancellation.
                _ = next.AsTask().ContinueWith(static move => move.Exception, TaskScheduler.Default);
                throw;
            }

            batch.Clear();
            hasMoved = await next;
        }

        Apply(stream, batch);
    }

    private void Replace(ResourceList list)
    {
        var before = _cache;
        var after = before.Replace([.. list.Items.Select(ToCached)], list.Revision);
        var changes = new List<CacheChange>();
        foreach (var item in list.Items)
        {
            var old = before.Get(item.Namespace, item.Name);
            // After a relist, notify handlers only of objects whose revision or UID changed.
            if (old is null || old.ResourceVersion != item.ResourceVersion || old.Uid != item.Uid)
            {
                changes.Add(new(old, item));
            }
        }

        foreach (var gone in before.All())
        {
            if (after.Get(gone.Namespace, gone.Name) is null) changes.Add(new(gone, null));
        }

        Publish(after, changes);
    }

    private void Apply(ListWatch stream, List<WatchEvent> batch)
    {
        if (batch.Count > 0) stream.Advance(batch[^1].Revision);
        var cache = new ObjectCache.Editor(_cache);
        var changes = new List<CacheChange>(batch.Count);
        foreach (var step in batch)
        {
            if (step.Object is not { } item) continue;
            var old = cache.Get(item.Namespace, item.Name);
            if (step.Type == WatchEventType.Deleted && old is null) continue;
            var change = step.Type == WatchEventType.Deleted
                ? new CacheChange(old, null)
                : new CacheChange(old, old is null ? item : item.WithTextsOf(old));
            cache.Apply(change.IsDeleted ? change : new(old, ToCached(change.Latest)));
            changes.Add(change);
        }

        Publish(cache.Finish(batch.Count > 0 ? batch[^1].Revision : _cache.Revision), changes);
    }

    private ResourceObject ToCached(ResourceObject item) =>
        KeepsNamesOnly ? new(Resource, item.Namespace, item.Name, item.Uid, item.ResourceVersion, default) : item;

    private void Publish(ObjectCache cache, IEnumerable<CacheChange> changes)
    {
        // The lock orders a new subscriber's replay against deliveries, so it sees each object and each change once.
        lock (_delivery)
        {
            _cache = cache;
            _isDelivering = true;
            foreach (var change in _handlers.IsEmpty ? [] : changes)
            {
                foreach (var handler in _handlers) Deliver(handler, change);
            }

            foreach (var mirror in _mirrors) mirror.Publish(cache, changes);
            _isDelivering = false;
        }

        Interlocked.Exchange(ref _advanced, null)?.TrySetResult();
    }

    private void Deliver(Action<CacheChange> handler, CacheChange change)
    {
        try
        {
            handler(change);
        }
        catch (Exception error) when (OnHandlerFailed is not null)
        {
            OnHandlerFailed(change, error);
        }
    }

    private sealed class Subscription(Informer informer, Action<CacheChange> handler) : IDisposable
    {
        public void Dispose()
        {
            lock (informer._delivery) informer._handlers = informer._handlers.Remove(handler);
        }
    }
}
