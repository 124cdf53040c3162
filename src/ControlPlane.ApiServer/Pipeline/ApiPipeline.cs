using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Definitions;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>Lists a kind that is not stored, as <see cref="ApiPipeline.ListAsync"/> does. Pages are not
/// kept.</summary>
internal delegate ValueTask<ListPage> ComputedList(ListRequest request, CancellationToken cancellationToken);

/// <summary>The API without a transport: HTTP, the live hub and in-process clients all go through it. Callers are
/// already authenticated and authorised. Every member throws <see cref="ApiException"/> for a refusal and
/// <see cref="StoreUnavailableException"/> when the store cannot answer.</summary>
internal sealed class ApiPipeline : IAsyncDisposable
{
    private readonly ObjectReader _reader;

    public ApiPipeline(
        IReplicatedStore store,
        ResourceRegistry registry,
        TimeProvider time,
        IdSource ids,
        NodeLossTimes nodeLoss,
        ILogger logger)
    {
        var values = new ValueCheck(logger);
        Context = new PipelineContext(
            store, new ServedKinds(registry, store, values), time, ids, values, nodeLoss);
        Feeds = new WatchFeeds(store, values);
        _reader = new ObjectReader(Context);
    }

    public PipelineContext Context { get; }

    public WatchFeeds Feeds { get; }

    public RecentWriters Writers { get; } = new();

    /// <summary>Kinds that are worked out when they are read, and not stored: their lists.</summary>
    public Dictionary<ResourceDescriptor, ComputedList> Computed { get; } = [];

    public ValueTask<ResourceObject> GetAsync(
        ResourceKey key, Freshness freshness, CancellationToken cancellationToken) =>
        Computed.TryGetValue(key.Resource, out var list)
            ? GetComputedAsync(list, key, freshness, cancellationToken)
            : _reader.GetAsync(key with { Resource = AsDefined(key.Resource) }, freshness, cancellationToken);

    public ValueTask<ListPage> ListAsync(ListRequest request, CancellationToken cancellationToken) =>
        Computed.TryGetValue(request.Selection.Resource, out var list)
            ? list(request, cancellationToken)
            : _reader.ListAsync(request with { Selection = AsDefined(request.Selection) }, cancellationToken);

    /// <param name="document">Gives a copy of what was sent, to be changed; called again when the write has to begin
    /// again.</param>
    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource,
        string? @namespace,
        Func<JsonObject> document,
        WriteRequest request,
        CancellationToken cancellationToken) =>
        CreateAsync(new Creation(Context, resource, @namespace, null, document, request), cancellationToken);

    /// <summary>Replaces an object, or one of its subresources.</summary>
    /// <param name="document">Gives a copy of what was sent, as for a create.</param>
    /// <param name="onCreate">Called when the object is absent and its kind is created by a PUT.</param>
    public async Task<ResourceObject> UpdateAsync(
        ResourceKey key,
        string? subresource,
        Func<JsonObject> document,
        WriteRequest request,
        CancellationToken cancellationToken,
        Action? onCreate = null)
    {
        try
        {
            return await ChangeAsync(key, subresource, request, _ => document(), cancellationToken);
        }
        catch (ApiException exception) when (
            exception.IsNotFound && subresource is null && KindTable.RulesOf(key.Resource).IsCreatedByPut)
        {
            // A caller that names a resourceVersion means an object that was there.
            if (document().Metadata().Text("resourceVersion").Length > 0) throw;
            onCreate?.Invoke();
            return await CreateAsync(
                new Creation(Context, key.Resource, key.Namespace, key.Name, document, request), cancellationToken);
        }
    }

    /// <summary>Applies a patch to an object, or to one of its subresources.</summary>
    public Task<ResourceObject> PatchAsync(
        ResourceKey key,
        string? subresource,
        PatchKind kind,
        JsonNode patch,
        WriteRequest request,
        CancellationToken cancellationToken) =>
        UpdateAsync(Update.Of(Context, key, subresource, kind, patch, request), cancellationToken);

    /// <summary>Changes an object by a function of what it is.</summary>
    /// <param name="change">Gets the object as it is, resourceVersion included, and gives what it should be, as a
    /// document of its own. Called again when another write came first.</param>
    public Task<ResourceObject> ChangeAsync(
        ResourceKey key,
        string? subresource,
        WriteRequest request,
        Func<JsonObject, JsonObject> change,
        CancellationToken cancellationToken) =>
        UpdateAsync(new Update(Context, key, subresource, request, change), cancellationToken);

    public async Task<DeleteAnswer> DeleteAsync(
        ResourceKey key, DeleteRequest request, CancellationToken cancellationToken)
    {
        var deletion = new Deletion(Context, key, request);
        await Context.CarryOutAsync(deletion, cancellationToken);
        return deletion.Answer;
    }

    /// <summary>Deletes a pod if its disruption budget allows it, and if it is not all of a service.</summary>
    /// <exception cref="ApiException">429: it has to stay for now; the same request may succeed later.</exception>
    public async Task EvictAsync(ResourceKey pod, DeleteRequest request, CancellationToken cancellationToken)
    {
        var eviction = new Eviction(Context, pod, request);
        await Context.CarryOutAsync(eviction, cancellationToken);
        if (eviction.IsPostponed) throw ApiErrors.OnlyReplica(pod.Name);
    }

    /// <summary>Deletes everything a list shows; objects that vanish in between are fine.</summary>
    /// <returns>The objects as they were listed.</returns>
    public async Task<ListPage> DeleteCollectionAsync(
        ListRequest list, DeleteRequest request, CancellationToken cancellationToken)
    {
        var page = await _reader.ListAsync(list, cancellationToken);
        foreach (var record in page.Records)
        {
            var (@namespace, name) = ObjectKeys.NameOf(list.Selection.Resource, record.Key.Span);
            try
            {
                await DeleteAsync(
                    new ResourceKey(list.Selection.Resource, @namespace, name), request, cancellationToken);
            }
            catch (ApiException exception) when (exception.IsNotFound)
            {
                // Another caller was faster; it is gone all the same.
                continue;
            }
        }

        return page;
    }

    /// <summary>Binds a pod to a node.</summary>
    public Task BindAsync(PodBinding binding, bool dryRun, CancellationToken cancellationToken) =>
        Context.CarryOutAsync(new Binding(Context, binding, dryRun), cancellationToken);

    /// <summary>Binds pods to nodes, all in one log entry.</summary>
    /// <returns>One element a binding, in order. Null: the pod is bound.</returns>
    public async Task<IReadOnlyList<ApiStatus?>> BindAsync(
        IReadOnlyList<PodBinding> bindings, CancellationToken cancellationToken)
    {
        Write[] writes = [.. bindings.Select(binding => new Binding(Context, binding, isDryRun: false))];
        await Context.CarryOutAsync(writes, cancellationToken);
        return [.. writes.Select(write => write.Refusal?.Status)];
    }

    /// <summary>A cursor over the changes of a kind after a revision. The caller disposes it.</summary>
    /// <remarks>A client may be ahead of this server, but never of a majority. If it is, its revision is of another
    /// history (of before a restore, of another cluster), and the cursor's first read tells it to list again.</remarks>
    public async ValueTask<WatchCursor> WatchAsync(
        Selection selection, long afterRevision, CancellationToken cancellationToken)
    {
        var isOfAnotherHistory = afterRevision > Context.Store.Latest.Revision.Value
            && afterRevision > (await Context.Store.ReadAsync(cancellationToken)).Revision.Value;
        return Feeds.Open(AsDefined(selection), afterRevision, isOfAnotherHistory);
    }

    public ValueTask DisposeAsync() => Feeds.DisposeAsync();

    // A custom kind as it is defined now, which a caller that keeps its descriptor may not know.
    private ResourceDescriptor AsDefined(ResourceDescriptor resource) =>
        resource.Custom is null ? resource : Context.Kinds.Find(resource, Context.Store.Latest).Resource;

    private Selection AsDefined(Selection selection) =>
        selection.Resource.Custom is null ? selection : selection with { Resource = AsDefined(selection.Resource) };

    private static async ValueTask<ResourceObject> GetComputedAsync(
        ComputedList list, ResourceKey key, Freshness freshness, CancellationToken cancellationToken)
    {
        var one = Selection.Parse(key.Resource, key.Namespace, null, $"metadata.name={key.Name}");
        var page = await list(new(one, freshness), cancellationToken);
        return page.Records.Count == 1
            ? StoredObjects.ToObject(key.Resource, page.Records[0])
            : throw ApiErrors.NotFound(key.Resource, key.Name);
    }

    private async Task<ResourceObject> CreateAsync(Creation creation, CancellationToken cancellationToken)
    {
        await Context.CarryOutAsync(creation, cancellationToken);
        return await RecountAsync(creation.Created, creation.Request, isStatus: false, cancellationToken);
    }

    private async Task<ResourceObject> UpdateAsync(Update update, CancellationToken cancellationToken)
    {
        await Context.CarryOutAsync(update, cancellationToken);
        if (update is { Revision: > 0, IsReport: false }) Writers.Add(update.Revision, update.Request);
        return await RecountAsync(update.Updated, update.Request, update.IsReport, cancellationToken);
    }

    // A quota is counted from one view, and objects may come and go until it is stored. From then on every write
    // charges it, so a second look is exact. When the first was too, nothing is written. A client that writes the
    // status gets back what it wrote, as on Kubernetes, and the recount then corrects it.
    private async Task<ResourceObject> RecountAsync(
        ResourceObject written, WriteRequest request, bool isStatus, CancellationToken cancellationToken)
    {
        if (!KindTable.RulesOf(written.Resource).CountsItsNamespace || request.DryRun) return written;
        var again = new Update(Context, written.Key, null, request, existing => (JsonObject)existing.DeepClone());
        await Context.CarryOutAsync(again, cancellationToken);
        return isStatus ? written : again.Updated;
    }
}
