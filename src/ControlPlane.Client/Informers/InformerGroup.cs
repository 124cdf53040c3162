using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Selectors;

namespace ControlPlane.Client.Informers;

/// <summary>
/// Runs informers for a single loop that recomputes its whole state after any change. Only <see cref="Signal"/> is
/// thread-safe.
/// </summary>
public sealed class InformerGroup(IResourceClient client, TimeProvider time, Random? random = null) : IAsyncDisposable
{
    private readonly Dictionary<Informer, (CancellationTokenSource Stop, Task Running)> _informers = [];

    // One pending signal suffices, since the loop reads the whole state.
    private readonly Signal _changes = new();

    /// <summary>Called with each error that interrupts a watch, which is then retried.</summary>
    public Action<ResourceDescriptor, Exception>? OnInterrupted { get; init; }

    /// <summary>Like <see cref="OnInterrupted"/>, for a group with several informers of one resource.</summary>
    internal Action<Informer, Exception>? OnInformerInterrupted { get; init; }

    /// <summary>Starts an informer.</summary>
    /// <param name="isRelevant">Selects the changes that wake the loop. If null, all do.</param>
    public Informer Watch(
        ResourceDescriptor resource, ListQuery? query = null, Func<CacheChange, bool>? isRelevant = null)
    {
        Informer informer = null!;
        informer = new(client, resource, query, indexes: [], time: time, chance: random)
        {
            OnInterrupted = error =>
            {
                OnInterrupted?.Invoke(resource, error);
                OnInformerInterrupted?.Invoke(informer, error);
            },
            OnHandlerFailed = (_, _) => Signal(),
        };
        informer.OnChange(change =>
        {
            if (isRelevant?.Invoke(change) != false) Signal();
        });
        var stop = new CancellationTokenSource();
        _informers[informer] = (stop, informer.RunAsync(stop.Token));
        return informer;
    }

    /// <summary>Starts an informer whose objects may have only the fields that pod networking needs.</summary>
    public Informer Watch(CompactQuery compact, Func<CacheChange, bool>? isRelevant = null) =>
        Watch(compact.Resource, compact.Query, isRelevant);

    /// <summary>Starts an informer for one object, which need not exist.</summary>
    public Informer Watch(ResourceKey key) =>
        Watch(key.Resource, new(key.Namespace, null, FieldSelector.ForName(key.Name)));

    /// <summary>Starts an informer for <see cref="InformerViews.Settings"/>.</summary>
    internal Informer WatchSettings() => Watch(ClusterFeature.Key);

    /// <summary>Completes when all informers started so far have loaded their initial lists.</summary>
    public Task WhenSynced(CancellationToken cancellationToken) =>
        Task.WhenAll(_informers.Keys.Select(informer => informer.WhenSynced(cancellationToken)));

    /// <summary>Wakes the loop.</summary>
    public void Signal() => _changes.Set();

    /// <summary>Waits for a change since the previous call. Only one task may wait.</summary>
    /// <param name="timeout">The longest wait, or null for no limit.</param>
    /// <returns>False after the timeout.</returns>
    public async Task<bool> WaitAsync(TimeSpan? timeout, CancellationToken cancellationToken)
    {
        using var expiry = new CancellationTokenSource(timeout ?? Timeout.InfiniteTimeSpan, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(expiry.Token, cancellationToken);
        try
        {
            await _changes.WaitAsync(either.Token);
            return true;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    public async Task StopAsync(Informer informer)
    {
        if (!_informers.Remove(informer, out var entry)) return;
        await entry.Stop.CancelAsync();
        await entry.Running;
        entry.Stop.Dispose();
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_informers.Keys.ToList().Select(StopAsync));
}

/// <summary>Typed access to an informer's cache.</summary>
public static class InformerViews
{
    public static List<T> Views<T>(this Informer informer) where T : class, IResource<T> =>
        [.. informer.Cache.All().Select(item => item.As<T>())];

    /// <summary>Returns the cluster's settings from an informer of ConfigMaps that includes theirs.</summary>
    internal static ClusterSettings Settings(this Informer informer) =>
        ClusterSettings.Of(informer.Cache.Get(ClusterFeature.Key.Namespace, ClusterFeature.Key.Name)?.As<ConfigMap>());
}
