using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;

namespace ControlPlane.Tests.InMemory;

/// <summary>Wraps the client of the code under test to record its writes, inject errors and simulate outages.</summary>
internal class FaultInjectingClient(IResourceClient api) : IResourceClient
{
    private readonly ConcurrentQueue<string> _writes = [];
    private CancellationTokenSource _connection = new();
    private volatile bool _isUnavailable;

    /// <summary>
    /// Returns the error to reject a write with, or null to allow it. The verb is <c>create</c>, <c>update</c>,
    /// <c>patch</c>, <c>patch status of</c>, <c>delete</c> or <c>bind</c>.
    /// </summary>
    public Func<string, ResourceKey, ApiException?> Reject { get; set; } = (_, _) => null;

    /// <summary>
    /// Returns the error to fail a whole bind call with, or null. Called before (false) and after (true) the write.
    /// </summary>
    public Func<bool, ApiException?> FailBindings { get; set; } = _ => null;

    /// <summary>Called after a write has succeeded. If it throws, the response is lost.</summary>
    public Action<ResourceKey> AfterWrite { get; set; } = _ => { };

    /// <summary>Returns a task that blocks the watches of a kind until it completes.</summary>
    public Func<ResourceDescriptor, Task> DelayOf { get; set; } = _ => Task.CompletedTask;

    /// <summary>Returns a task that blocks a watch before one event until it completes.</summary>
    public Func<WatchEvent, Task> DelayOfChange { get; set; } = _ => Task.CompletedTask;

    /// <summary>The kinds for which a bookmark was requested.</summary>
    public Channel<ResourceDescriptor> BookmarkRequests { get; } = Channel.CreateUnbounded<ResourceDescriptor>();

    /// <summary>The kind of each list so far.</summary>
    public ConcurrentQueue<GroupVersionKind> ListedKinds { get; } = [];

    /// <summary>The writes attempted so far, such as <c>create pods/ns/a</c>.</summary>
    public IReadOnlyList<string> AttemptedWrites => [.. _writes];

    /// <summary>Whether the API is down. Setting it disconnects open watches, and every call fails.</summary>
    public bool IsUnavailable
    {
        get => _isUnavailable;
        set
        {
            _isUnavailable = value;
            if (value) Interlocked.Exchange(ref _connection, new()).Cancel();
        }
    }

    public Task<ResourceObject> GetAsync(ResourceKey key, CancellationToken cancellationToken) =>
        CallAsync(() => api.GetAsync(key, cancellationToken));

    public Task<ResourceList> ListAsync(
        ResourceDescriptor resource, ListQuery query, CancellationToken cancellationToken) => CallAsync(() =>
    {
        ListedKinds.Enqueue(resource.Kind);
        return api.ListAsync(resource, query, cancellationToken);
    });

    public async IAsyncEnumerable<WatchEvent> WatchAsync(
        ResourceDescriptor resource, ListQuery query, long afterRevision,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Read the token before checking the flag, so that one of them catches a concurrent outage.
        var connection = _connection.Token;
        if (_isUnavailable) throw UnavailableError();
        using var open = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, connection);
        await foreach (var change in api.WatchAsync(resource, query, afterRevision, open.Token))
        {
            await DelayOf(resource).WaitAsync(open.Token);
            await DelayOfChange(change).WaitAsync(open.Token);
            yield return change;
        }

        if (connection.IsCancellationRequested) throw UnavailableError();
    }

    public bool AskForBookmark(ResourceDescriptor resource)
    {
        BookmarkRequests.Writer.TryWrite(resource);
        return api.AskForBookmark(resource);
    }

    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource, string? @namespace, ReadOnlyMemory<byte> json, WriteQuery query,
        CancellationToken cancellationToken) =>
        WriteAsync("create", new(resource, @namespace, NameIn(resource, json)),
            () => api.CreateAsync(resource, @namespace, json, query, cancellationToken));

    public Task<ResourceObject> UpdateAsync(
        ResourceKey key, string? subresource, ReadOnlyMemory<byte> json, WriteQuery query,
        CancellationToken cancellationToken) =>
        WriteAsync("update", key, () => api.UpdateAsync(key, subresource, json, query, cancellationToken));

    public Task<ResourceObject> PatchAsync(
        ResourceKey key, string? subresource, PatchKind kind, ReadOnlyMemory<byte> patch, WriteQuery query,
        CancellationToken cancellationToken) =>
        WriteAsync(subresource is null ? "patch" : $"patch {subresource} of", key,
            () => api.PatchAsync(key, subresource, kind, patch, query, cancellationToken));

    public Task<ResourceObject> DeleteAsync(ResourceKey key, DeleteQuery query, CancellationToken cancellationToken) =>
        WriteAsync("delete", key, () => api.DeleteAsync(key, query, cancellationToken));

    public Task<ResourceObject> RespondToOfferAsync(
        ResourceKey offer, OfferResponse response, WriteQuery query, CancellationToken cancellationToken) =>
        CallAsync(() => api.RespondToOfferAsync(offer, response, query, cancellationToken));

    public Task<IReadOnlyList<ApiStatus?>> BindAsync(
        IReadOnlyList<PodBinding> bindings, CancellationToken cancellationToken) => CallAsync(async () =>
    {
        if (FailBindings(false) is { } rejected) throw rejected;
        var rejections = bindings.Select(Rejection).ToList();
        var allowed = bindings.Where((_, index) => rejections[index] is null).ToList();
        var outcomes = new Queue<ApiStatus?>(await api.BindAsync(allowed, cancellationToken));
        IReadOnlyList<ApiStatus?> responses = [.. rejections.Select(rejection => rejection ?? outcomes.Dequeue())];
        return FailBindings(true) is { } lost ? throw lost : responses;
    });

    private static string NameIn(ResourceDescriptor resource, ReadOnlyMemory<byte> json) =>
        new ResourceObject(resource, null, "", "", 0, json).ToDocument()["metadata"]?["name"]?.ToString() ?? "";

    private static IOException UnavailableError() => new("the API is away");

    private ApiStatus? Rejection(PodBinding binding)
    {
        var pod = new ResourceKey(Pod.Resource, binding.Namespace, binding.Name);
        _writes.Enqueue($"bind {PathOf(pod)} to {binding.NodeName}");
        return Reject("bind", pod)?.Status;
    }

    private Task<ResourceObject> WriteAsync(string verb, ResourceKey key, Func<Task<ResourceObject>> write) =>
        CallAsync(async () =>
        {
            _writes.Enqueue($"{verb} {PathOf(key)}");
            var written = Reject(verb, key) is { } rejection ? throw rejection : await write();
            AfterWrite(key);
            return written;
        });

    private async Task<T> CallAsync<T>(Func<Task<T>> call) => _isUnavailable ? throw UnavailableError() : await call();

    private static string PathOf(ResourceKey key) =>
        $"{key.Resource.Plural}/{(key.Namespace is null ? "" : key.Namespace + "/")}{key.Name}";
}
