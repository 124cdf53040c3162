using System.Runtime.CompilerServices;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Patches;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// One process's faulty connection to the API. Calls are delayed, and are lost before or after they execute. Watches
/// lag, break and force relists.
/// </summary>
internal sealed class FaultyApiClient(IResourceClient api, SimulatedTime time, SeededRandom random) : IResourceClient
{
    // The kinds whose history was compacted past this process's position, so that it must relist them.
    private readonly HashSet<GroupVersionKind> _compacted = [];

    /// <summary>The fraction of calls that are lost, from 0 to 1.</summary>
    public double LossRate { get; set; }

    /// <summary>The maximum one-way latency of a call.</summary>
    public int LatencyMillisecondsMax { get; set; } = 2;

    /// <summary>The maximum delay of a watch event. Later events queue behind it.</summary>
    public int LagMillisecondsMax { get; set; }

    /// <summary>
    /// The time until which watches deliver nothing, as if the process were busy or its server lagging.
    /// </summary>
    public TimeSpan StalledUntil { get; set; }

    /// <summary>The kind whose watches stall, or null for all kinds.</summary>
    public GroupVersionKind? StalledKind { get; set; }

    /// <summary>True if no server is reachable.</summary>
    public bool IsCut { get; set; }

    /// <summary>True if the process has crashed, so that none of its calls reaches the API.</summary>
    public bool IsDead { get; set; }

    /// <summary>Returns the client for a write, if it differs from the one for reads.</summary>
    public Func<IResourceClient>? Writer { get; init; }

    public Task<ResourceObject> GetAsync(ResourceKey key, CancellationToken cancellationToken) =>
        CallAsync(() => api.GetAsync(key, cancellationToken), cancellationToken);

    public Task<ResourceList> ListAsync(
        ResourceDescriptor resource, ListQuery query, CancellationToken cancellationToken)
    {
        _compacted.Remove(resource.Kind);
        return CallAsync(() => api.ListAsync(resource, query, cancellationToken), cancellationToken);
    }

    public async IAsyncEnumerable<WatchEvent> WatchAsync(
        ResourceDescriptor resource, ListQuery query, long afterRevision,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await DelayAsync(cancellationToken);
        if (random.NextBool(LossRate)) _compacted.Add(resource.Kind);
        if (_compacted.Contains(resource.Kind)) throw ApiErrors.Expired($"too old resource version: {afterRevision}");
        await foreach (var happened in api.WatchAsync(resource, query, afterRevision, cancellationToken))
        {
            if (StalledUntil > time.Elapsed && (StalledKind ?? resource.Kind) == resource.Kind)
            {
                await time.PauseAsync(StalledUntil - time.Elapsed, cancellationToken);
            }

            if (LagMillisecondsMax > 0 && random.NextBool(0.1)) await PauseAsync(LagMillisecondsMax, cancellationToken);
            await StayAliveAsync(cancellationToken);
            if (IsCut || random.NextBool(LossRate / 10)) throw Lost();
            yield return happened;
        }
    }

    public bool AskForBookmark(ResourceDescriptor resource) => api.AskForBookmark(resource);

    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource, string? @namespace, ReadOnlyMemory<byte> json, WriteQuery query,
        CancellationToken cancellationToken) =>
        WriteAsync(to => to.CreateAsync(resource, @namespace, json, query, cancellationToken), cancellationToken);

    public Task<ResourceObject> UpdateAsync(
        ResourceKey key, string? subresource, ReadOnlyMemory<byte> json, WriteQuery query,
        CancellationToken cancellationToken) =>
        WriteAsync(to => to.UpdateAsync(key, subresource, json, query, cancellationToken), cancellationToken);

    public Task<ResourceObject> PatchAsync(
        ResourceKey key, string? subresource, PatchKind kind, ReadOnlyMemory<byte> patch, WriteQuery query,
        CancellationToken cancellationToken) =>
        WriteAsync(to => to.PatchAsync(key, subresource, kind, patch, query, cancellationToken), cancellationToken);

    public Task<ResourceObject> DeleteAsync(ResourceKey key, DeleteQuery query, CancellationToken cancellationToken) =>
        WriteAsync(to => to.DeleteAsync(key, query, cancellationToken), cancellationToken);

    public Task<ResourceObject> RespondToOfferAsync(
        ResourceKey offer, OfferResponse response, WriteQuery query, CancellationToken cancellationToken) =>
        WriteAsync(to => to.RespondToOfferAsync(offer, response, query, cancellationToken), cancellationToken);

    public Task<IReadOnlyList<ApiStatus?>> BindAsync(
        IReadOnlyList<PodBinding> bindings, CancellationToken cancellationToken) =>
        WriteAsync(to => to.BindAsync(bindings, cancellationToken), cancellationToken);

    private static ApiException Lost() => ApiErrors.Timeout("the outcome is unknown: there was no response");

    private Task<T> WriteAsync<T>(Func<IResourceClient, Task<T>> call, CancellationToken cancellationToken) =>
        CallAsync(() => call(Writer?.Invoke() ?? api), cancellationToken);

    private async Task<T> CallAsync<T>(Func<Task<T>> call, CancellationToken cancellationToken)
    {
        await DelayAsync(cancellationToken);
        if (random.NextBool(LossRate / 2)) throw Lost();
        T response;
        try
        {
            response = await call();
        }
        finally
        {
            // An error response has latency too.
            await DelayAsync(cancellationToken);
        }

        return random.NextBool(LossRate / 2) ? throw Lost() : response;
    }

    private async Task DelayAsync(CancellationToken cancellationToken)
    {
        if (LatencyMillisecondsMax > 0) await PauseAsync(LatencyMillisecondsMax, cancellationToken);
        await StayAliveAsync(cancellationToken);
        if (IsCut) throw Lost();
    }

    private Task PauseAsync(int millisecondsMax, CancellationToken cancellationToken) =>
        time.PauseAsync(TimeSpan.FromMilliseconds(random.Between(1, millisecondsMax)), cancellationToken);

    // Calls of a crashed process hang until its tasks are canceled.
    private async Task StayAliveAsync(CancellationToken cancellationToken)
    {
        if (IsDead) await time.PauseAsync(Timeout.InfiniteTimeSpan, cancellationToken);
    }
}
