using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.Watches;
using Microsoft.Extensions.Logging.Abstractions;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Tests.InMemory;

/// <summary>
/// The real API pipeline over an in-memory store. The code under test uses it as a client, through
/// <see cref="FaultInjectingClient"/>. The test acts as users and other components through the methods here, which bypass fault
/// injection.
/// </summary>
internal sealed class TestApi : FaultInjectingClient
{
    private readonly LocalStore _store;
    private readonly ApiPipeline _pipeline;
    private readonly InProcessClient _api;
    private readonly ConcurrentDictionary<(GroupVersionKind, string?, string), ResourceObject> _read = new();
    private Revision _lastReportedRevision;

    public TestApi(TimeProvider? time = null)
        : this(new LocalStore(), time ?? TimeProvider.System, new SequentialIds())
    {
    }

    private TestApi(LocalStore store, TimeProvider time, SequentialIds ids)
        : this(store, new ApiPipeline(store, KindTable.Served, time, ids, new(), NullLogger.Instance), ids)
    {
    }

    private TestApi(LocalStore store, ApiPipeline pipeline, SequentialIds ids)
        : this(store, pipeline, new InProcessClient(pipeline), ids)
    {
    }

    private TestApi(LocalStore store, ApiPipeline pipeline, InProcessClient api, SequentialIds ids)
        : base(api)
    {
        _store = store;
        _pipeline = pipeline;
        _api = api;
        foreach (var name in (string[])["default", "ns", "kube-node-lease"])
        {
            Create(Namespace.Resource, new() { ["metadata"] = new JsonObject { ["name"] = name } });
        }

        ids.Restart();
        DrainChanges();
    }

    /// <summary>Returns the warnings from a dry-run create in the <c>default</c> namespace.</summary>
    public async Task<List<string>> WarningsOfAsync(ResourceDescriptor resource, JsonObject document)
    {
        var request = new WriteRequest(Caller.Server, FieldValidation.Strict, DryRun: true, []);
        var pipeline = new ApiPipeline(
            _store, KindTable.Served, TimeProvider.System, new SequentialIds(), new(), NullLogger.Instance);
        document["apiVersion"] = resource.Kind.ApiVersion;
        document["kind"] = resource.Kind.Kind;
        await pipeline.CreateAsync(resource, "default", () => document.DeepClone().AsObject(), request, default);
        return request.Warnings;
    }

    /// <summary>Returns a client that is authorized and admitted as another user.</summary>
    public IResourceClient For(Caller caller) => _api.For(caller);

    /// <summary>Starts the next term, and returns its client.</summary>
    public IResourceClient Elect() =>
        _api.InTerm((_store.Leadership = _store.Leadership with { Term = _store.Leadership.Term + 1 }).Term);

    /// <summary>The kinds that are served now, including custom ones.</summary>
    public ResourceRegistry Kinds => _pipeline.Context.Kinds.Latest;

    public long Revision => _store.Latest.Revision.Value;

    /// <summary>Returns all objects of a kind, sorted by namespace and name.</summary>
    public IReadOnlyList<ResourceObject> All(ResourceDescriptor resource, string? @namespace = null)
    {
        var prefix = ObjectKeys.Prefix(resource, @namespace);
        return [.. _store.Latest.Range(prefix, ObjectKeys.EndOf(prefix)).Select(record => Read(resource, record))];
    }

    public IReadOnlyList<T> All<T>(string? @namespace = null) where T : class, IResource<T> =>
        [.. All(T.Resource, @namespace).Select(item => item.As<T>())];

    /// <summary>Returns all objects of every kind except namespaces.</summary>
    public IReadOnlyList<ResourceObject> All() =>
        [.. KindTable.Served.All.Where(resource => resource != Namespace.Resource)
            .DistinctBy(ObjectKeys.FeedName).SelectMany(resource => All(resource))];

    public ResourceObject? Find(ResourceKey key) =>
        _store.Latest.Find(key.Resource, key.Namespace, key.Name) is { } record ? Read(key.Resource, record) : null;

    public T? Find<T>(string? @namespace, string name) where T : class, IResource<T> =>
        Find(new(T.Resource, @namespace, name))?.As<T>();

    /// <summary>
    /// Creates an object, by default in <c>ns</c>, and then writes its status through the status subresource.
    /// </summary>
    public ResourceObject Create(ResourceDescriptor resource, JsonObject document)
    {
        var @namespace = resource.IsNamespaced ? (string?)document["metadata"]!["namespace"] ?? "ns" : null;
        var created = ResultOf(_api.CreateAsync(resource, @namespace, Bytes(document), WriteQuery.Default, default));
        return document["status"] is { } status && resource.HasSubresource("status")
            ? Patch(created.Key, new() { ["status"] = status.DeepClone() }, "status")
            : created;
    }

    /// <summary>
    /// Applies a merge patch. Without a subresource, the status is written through <c>/status</c> and a pod's node
    /// through a binding.
    /// </summary>
    public ResourceObject Patch(ResourceKey key, JsonObject patch, string? subresource = null)
    {
        if (subresource is null && patch["status"] is { } status)
        {
            patch.Remove("status");
            var reported = Patch(key, new() { ["status"] = status }, "status");
            if (patch.Count == 0) return reported;
        }

        if (key.Resource == Pod.Resource && patch["spec"]?["nodeName"] is { } node)
        {
            Bind(Find(key)!.As<Pod>(), (string)node!);
            return Find(key)!;
        }

        return ResultOf(_api.PatchAsync(key, subresource, PatchKind.Merge, Bytes(patch), WriteQuery.Default, default));
    }

    /// <summary>Stores an object without admission, as a restore does.</summary>
    public void PutOffline(ResourceKey key, JsonObject document)
    {
        var put = new Operation.Put(
            ObjectKeys.Of(key.Resource, key.Namespace, key.Name), StoredForm.Encode(document), LeaseId.None);
        ResultOf(_store.ProposeAsync(new Transaction([], [put], []), default));
    }

    public ResourceObject Delete(ResourceKey key, DeleteQuery? query = null) =>
        ResultOf(_api.DeleteAsync(key, query ?? DeleteQuery.Default, default));

    /// <summary>Binds a pod to a node, as the scheduler does.</summary>
    public void Bind(Pod pod, string node) => Assert.Null(Assert.Single(ResultOf(_api.BindAsync(
        [new(pod.Metadata.Namespace!, pod.Metadata.Name, pod.Metadata.Uid, node)], default))));

    /// <summary>Returns the changes since the last call, in revision order.</summary>
    public IReadOnlyList<WatchEvent> DrainChanges()
    {
        var changes = new List<WatchEvent>();
        var view = _store.Latest;
        while (_lastReportedRevision < view.Revision)
        {
            var read = Assert.IsType<ChangesOutcome.Read>(view.ReadChanges(_lastReportedRevision, 1_000));
            changes.AddRange(read.Changes.Select(ToEvent).OfType<WatchEvent>());
            _lastReportedRevision = read.Through;
        }

        return changes;
    }

    /// <summary>Waits until a function returns a non-null value.</summary>
    public async Task<T> Until<T>(Func<T?> probe, string what) where T : class
    {
        using var deadline = TestTimeout.CreateSource();
        while (true)
        {
            var seen = _store.Latest.Revision;
            if (probe() is { } found) return found;
            try
            {
                await _store.WaitForChangeAsync(seen, deadline.Token);
            }
            catch (OperationCanceledException)
            {
                throw new TimeoutException($"{what} did not come true; there is:\n{Dump()}");
            }
        }
    }

    public string Dump() => string.Join('\n', All().Select(item => Encoding.UTF8.GetString(item.Json.Span)));

    private static byte[] Bytes(JsonObject document) => Encoding.UTF8.GetBytes(document.ToJsonString());

    // The in-memory store completes synchronously, so this does not block.
    private static T ResultOf<T>(Task<T> task) => task.GetAwaiter().GetResult();

    private static WatchEvent? ToEvent(Change change)
    {
        if (ObjectKeys.FeedNameOf(change.Key.Span) is not { } feed) return null;
        var resource = KindTable.Served.All.First(resource => ObjectKeys.FeedName(resource) == feed);
        var (type, record) = change.Current is not { } current ? (WatchEventType.Deleted, change.Previous!)
            : (change.Previous is null ? WatchEventType.Added : WatchEventType.Modified, current);
        return new(type, StoredObjects.ToObject(resource, record), record.Modified.Value);
    }

    // Caches one object per revision, so that its typed view is deserialized once.
    private ResourceObject Read(ResourceDescriptor resource, Record record)
    {
        var (@namespace, name) = ObjectKeys.NameOf(resource, record.Key.Span);
        var place = (resource.Kind, @namespace, name);
        return _read.TryGetValue(place, out var known) && known.ResourceVersion == record.Modified.Value
            ? known : _read[place] = StoredObjects.ToObject(resource, record);
    }

    /// <summary>Generates deterministic IDs.</summary>
    internal sealed class SequentialIds : IdSource
    {
        private int _count;

        public void Restart() => _count = 0;

        public override string NewUid() => $"uid-{Interlocked.Increment(ref _count)}";

        public override string NewNameSuffix() => Interlocked.Increment(ref _count).ToString("x5");
    }
}
