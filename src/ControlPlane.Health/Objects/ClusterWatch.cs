using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Informers;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Keeps a snapshot current through ordinary watches. The dashboard's starts with the server, because objects delivered
/// by a watch share memory with the controllers, whereas a later list would read them all again.
/// </summary>
internal sealed class ClusterWatch
{
    private static readonly TimeSpan DiscoveryInterval = TimeSpan.FromSeconds(1);

    // The client is in process, so retries are cheap.
    private static readonly Backoff Retries = Backoff.Connections with { Cap = TimeSpan.FromSeconds(1) };

    // All viewers share one snapshot. It is rebuilt no sooner than this multiple of its build time.
    private const int CooldownFactor = 40;

    // Caps that delay by cluster size. In a small cluster, a slow build is caused by the JIT or a busy host.
    private const int ObjectsPerCooldownSecond = 15_000;

    private readonly IResourceClient _client;
    private readonly IServerHealth _server;
    private readonly TimeProvider _time;
    private readonly TaskSupervisor _tasks;
    private readonly ConcurrentDictionary<ResourceKey, ClusterItem> _items = new();
    private readonly Func<ResourceRegistry> _kinds;

    // The kinds that have a watch. Each task completes with the kind's first list.
    private readonly ConcurrentDictionary<string, Task> _watched = new();
    private readonly ConcurrentDictionary<string, ResourceDescriptor> _unlisted = new();
    private readonly ConcurrentDictionary<string, ResourceDescriptor> _unreadable = new();
    private readonly TaskCompletionSource _listed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _snapshotLock = new();
    private FailingWebhook[] _webhooks = [];
    private ClusterProblem[] _serverProblems = [];
    private ConfigKeys _configs = ConfigKeys.Unknown;
    private ClusterSnapshot? _snapshot;
    private long _snapshotAt;
    private long _snapshotVersion = -1;
    private long _cooldownUntil;
    private long _version;

    /// <param name="kinds">Returns the kinds that are currently served.</param>
    public ClusterWatch(
        IResourceClient client, Func<ResourceRegistry> kinds, IServerHealth server, TimeProvider time,
        TaskSupervisor tasks)
    {
        _client = client;
        _kinds = kinds;
        _server = server;
        _time = time;
        _tasks = tasks;
        tasks.Run("dashboard-kinds", stopping => Task.Run(() => WatchKindsAsync(stopping)));
    }

    /// <summary>
    /// Completes when every kind has been listed. A page built from partial data would wrongly report a healthy
    /// cluster.
    /// </summary>
    public Task WhenListedAsync(CancellationToken cancellationToken) =>
        _listed.Task.WaitAsync(_tasks.Stopping).WaitAsync(cancellationToken);

    /// <inheritdoc cref="IServerHealth.RequestSurvey"/>
    public void RequestSurvey() => _server.RequestSurvey();

    /// <summary>Whether <see cref="WhenListedAsync"/> has completed.</summary>
    public bool IsListed => _listed.Task.IsCompleted;

    /// <summary>The number of watched objects.</summary>
    public int Count => _items.Count;

    /// <summary>
    /// Returns the latest snapshot, which may lag slightly while the cluster changes quickly. Returns the same instance
    /// if nothing has changed.
    /// </summary>
    /// <param name="ageMax">The age at which a snapshot is rebuilt even so. Null for none.</param>
    public ClusterSnapshot Snapshot(TimeSpan? ageMax = null)
    {
        lock (_snapshotLock)
        {
            var version = Volatile.Read(ref _version);
            var start = Stopwatch.GetTimestamp();
            var isCurrent = version == _snapshotVersion && !(_time.GetElapsedTime(_snapshotAt) > ageMax);
            if (_snapshot is not null && (isCurrent || start < _cooldownUntil)) return _snapshot;

            // Read before the items, so that a kind counts as listed only if all its objects are included.
            List<ResourceDescriptor> unlisted = [.. _unlisted.Values];
            _snapshot = new(_items.Values, _time.GetUtcNow(), _webhooks, may: null, _serverProblems, _configs)
            {
                UnlistedKinds = unlisted,
            };
            _snapshotAt = _time.GetTimestamp();
            _snapshotVersion = version;
            var cooldownMax = Stopwatch.Frequency * _items.Count / ObjectsPerCooldownSecond;
            _cooldownUntil = start + Math.Min(CooldownFactor * (Stopwatch.GetTimestamp() - start), cooldownMax);
            return _snapshot;
        }
    }

    /// <summary>Puts what the server knows now into the next snapshot. That also happens every second.</summary>
    public void ReadServer()
    {
        lock (_snapshotLock)
        {
            var unreadable = _unreadable.Values.OrderBy(kind => kind.QualifiedName, StringComparer.Ordinal)
                .Select(kind => ServerProblems.OfUnreadable(kind, _time.GetUtcNow()));
            ClusterProblem[] problems = [.. _server.Problems, .. unreadable];
            FailingWebhook[] webhooks = [.. _server.FailingWebhooks];

            // Their start times are derived from the clock, and differ slightly at each reading.
            var areSame = problems.Select(WithoutStart).SequenceEqual(_serverProblems.Select(WithoutStart));
            if (areSame && webhooks.SequenceEqual(_webhooks)) return;
            _serverProblems = problems;
            _webhooks = webhooks;
            _cooldownUntil = 0;
            Interlocked.Increment(ref _version);
        }
    }

    /// <summary>Reads the cluster at an earlier revision.</summary>
    /// <exception cref="ApiException">410 if the revision has been compacted.</exception>
    public async Task<ClusterSnapshot> ReadAsync(
        long revision, DateTimeOffset time, CancellationToken cancellationToken)
    {
        var lists = await Task.WhenAll(WatchedKind.Among(_kinds()).Select(async kind => (Kind: kind, (await _client
            .ListAsync(kind.Resource, kind.Query with { AtRevision = revision }, cancellationToken)).Items)));
        // Most objects are unchanged, so reuse their cached items.
        return new(lists.SelectMany(list => list.Items.Select(item =>
            _items.TryGetValue(item.Key, out var known) && known.Object.ResourceVersion == item.ResourceVersion
                ? known : list.Kind.Read(item))), time)
        {
            Revision = revision,
        };
    }

    private async Task WatchKindsAsync(CancellationToken stopping)
    {
        foreach (var kind in (ResourceDescriptor[])[ConfigMap.Resource, Secret.Resource])
        {
            var listed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _watched[$"keys of {kind.QualifiedName}"] = listed.Task;
            _tasks.Run("dashboard-watch", token => WatchKeysAsync(kind, listed, token));
        }

        while (true)
        {
            foreach (var kind in WatchedKind.Among(_kinds()))
            {
                var listed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                if (!_watched.TryAdd(kind.Resource.QualifiedName, listed.Task)) continue;
                _unlisted[kind.Resource.QualifiedName] = kind.Resource;
                _tasks.Run("dashboard-watch", token => WatchKindAsync(kind, listed, token));
            }

            await Task.WhenAll(_watched.Values).WaitAsync(stopping);
            ReadServer();
            ReleaseOutdatedSnapshot();
            _listed.TrySetResult();
            await _time.WaitForRoundAsync(DiscoveryInterval, stopping);
        }
    }

    // The next reader would replace it. Until then, it would keep every object that has been deleted since.
    private void ReleaseOutdatedSnapshot()
    {
        lock (_snapshotLock)
        {
            var isOutdated = Volatile.Read(ref _version) != _snapshotVersion;
            if (isOutdated && Stopwatch.GetTimestamp() >= _cooldownUntil) _snapshot = null;
        }
    }

    private static ClusterProblem WithoutStart(ClusterProblem problem) => problem with { Since = default };

    private async Task WatchKindAsync(WatchedKind kind, TaskCompletionSource listed, CancellationToken stopping)
    {
        var name = kind.Resource.QualifiedName;
        var stream = new ListWatch(Retries, _time, Random.Shared)
        {
            IsRetryable = error => error is ApiException || ListWatch.IsTransient(error),
            // A changed definition ends the watch. Its successor has the new version and columns.
            IsNeeded = () => _kinds().All.Any(served => served == kind.Resource
                && CustomKind.Of(served)?.Fingerprint == CustomKind.Of(kind.Resource)?.Fingerprint),
            // A custom kind whose conversion webhook is down must not hide the problems of the others.
            OnInterrupted = _ =>
            {
                if (kind.Resource.Custom is null) return;
                if (_unlisted.ContainsKey(name)) _unreadable[name] = kind.Resource;
                listed.TrySetResult();
            },
        };
        try
        {
            await stream.RunAsync(_client, kind.Resource, kind.Query, list =>
            {
                Replace(kind, list.Items);
                _unlisted.TryRemove(name, out _);
                _unreadable.TryRemove(name, out _);
                Interlocked.Increment(ref _version);
                listed.TrySetResult();
            }, (type, item) =>
            {
                if (type == WatchEventType.Deleted) _items.TryRemove(item.Key, out _);
                else _items[item.Key] = Stamped(kind.Read(item));
                Interlocked.Increment(ref _version);
            }, stopping);
        }
        finally
        {
            // A kind that cannot be read must not block every page.
            listed.TrySetResult();
        }

        Replace(kind, []);
        _unlisted.TryRemove(name, out _);
        _unreadable.TryRemove(name, out _);
        _watched.TryRemove(name, out _);
    }

    private Task WatchKeysAsync(ResourceDescriptor kind, TaskCompletionSource listed, CancellationToken stopping)
    {
        var stream = new ListWatch(Retries, _time, Random.Shared)
        {
            IsRetryable = error => error is ApiException || ListWatch.IsTransient(error),
            // Secrets that cannot be decrypted must not hide the other problems.
            OnInterrupted = _ => listed.TrySetResult(),
        };
        return stream.RunAsync(_client, kind, ListQuery.All, list =>
        {
            Change(configs => configs.WithList(kind, list.Items));
            listed.TrySetResult();
        }, (type, item) =>
        {
            Change(configs => type == WatchEventType.Deleted ? configs.Without(item.Key) : configs.With(item));
        }, stopping);

        void Change(Func<ConfigKeys, ConfigKeys> change)
        {
            if (ImmutableInterlocked.Update(ref _configs, change)) Interlocked.Increment(ref _version);
        }
    }

    // An EndpointSlice does not record when it lost its last endpoint.
    private ClusterItem Stamped(ClusterItem item) =>
        item.View is EndpointSlice ? item with { ObservedAt = _time.GetUtcNow().UtcDateTime } : item;

    private void Replace(WatchedKind kind, IReadOnlyList<ResourceObject> items)
    {
        var listed = items.Select(item => item.Key).ToHashSet();
        foreach (var (key, _) in _items)
        {
            if (key.Resource == kind.Resource && !listed.Contains(key)) _items.TryRemove(key, out _);
        }

        foreach (var item in items) _items[item.Key] = kind.Read(item);
        Interlocked.Increment(ref _version);
    }
}
