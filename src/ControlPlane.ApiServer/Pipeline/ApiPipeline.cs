using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Selectors;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Conversion;
using ControlPlane.ApiServer.Definitions;
using ControlPlane.ApiServer.Limits;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>
/// Lists a resource that is not stored, like <see cref="ApiPipeline.ListAsync"/> but without pagination.
/// </summary>
internal delegate ValueTask<ListPage> ComputedList(ListRequest request, CancellationToken cancellationToken);

/// <summary>
/// The transport-independent API, used by HTTP, the hub and in-process clients. Callers are already authenticated and
/// authorized. Members throw <see cref="ApiException"/> for a rejected request and
/// <see cref="StoreUnavailableException"/> if the store is unavailable.
/// </summary>
internal sealed class ApiPipeline : IAsyncDisposable
{
    private readonly ObjectReader _reader;
    private readonly UsagePrivacy _privacy;

    public ApiPipeline(
        IReplicatedStore store,
        ResourceRegistry registry,
        TimeProvider time,
        IdSource ids,
        NodeLossTimes nodeLoss,
        ILogger logger,
        AdmissionPlugin? extraPlugin = null)
    {
        var values = new StoredValueValidator(logger);
        Context = new PipelineContext(
            store, new ServedKinds(registry, store, values), time, ids, values, nodeLoss);
        Feeds = new WatchFeeds(store, values);
        _reader = new ObjectReader(Context);
        Authorizer = new ClusterAuthorizer(Context);
        _privacy = new UsagePrivacy(Context, Authorizer);
        var plugins = AdmissionPlugins.For(this, logger);
        Admission = new AdmissionChain(Context, extraPlugin is null ? plugins : plugins.Add(extraPlugin));
    }

    public PipelineContext Context { get; }

    public ClusterAuthorizer Authorizer { get; }

    public AdmissionChain Admission { get; }

    public WatchFeeds Feeds { get; }

    /// <summary>The log to which each entrance reports its requests, or null.</summary>
    public AuditLog? Audit { get; init; }

    /// <summary>Returns why the settings of an App's spec are invalid, or null.</summary>
    public Func<JsonObject, string?>? CheckApp { get; init; }

    /// <summary>Counts the streams of all entrances.</summary>
    public StreamLimiter Streams { get; init; } = new(ServerMemory.HeapBytes);

    public RecentWriters Writers { get; } = new();

    /// <summary>The list functions of resources that are computed on read instead of stored.</summary>
    public Dictionary<ResourceDescriptor, ComputedList> Computed { get; } = [];

    public ValueTask<ResourceObject> GetAsync(
        ResourceKey key, Freshness freshness, CancellationToken cancellationToken) =>
        Computed.TryGetValue(key.Resource, out var list)
            ? GetComputedAsync(list, key, freshness, cancellationToken)
            : _reader.GetAsync(key with { Resource = Current(key.Resource) }, freshness, null, cancellationToken);

    /// <summary>Returns an object without the parts that a caller may not see.</summary>
    public ValueTask<ResourceObject> GetAsync(
        ResourceKey key, Freshness freshness, Caller caller, CancellationToken cancellationToken) =>
        _privacy.RedactionFor(key.Resource, caller) is { } redaction
            ? _reader.GetAsync(key, freshness, redaction, cancellationToken)
            : GetAsync(key, freshness, cancellationToken);

    /// <summary>Restricts a list or a watch to the objects and the parts that a caller may see.</summary>
    public Selection VisibleTo(Caller caller, Selection selection) =>
        _privacy.RedactionFor(selection.Resource, caller) is { } redaction
            ? selection with { Redaction = redaction }
            : selection.VisibleTo(caller);

    public ValueTask<ListPage> ListAsync(ListRequest request, CancellationToken cancellationToken) =>
        Computed.TryGetValue(request.Selection.Resource, out var list)
            ? list(request, cancellationToken)
            : _reader.ListAsync(request with { Selection = Current(request.Selection) }, cancellationToken);

    /// <param name="document">Returns a mutable copy of the request body. Called again on each retry.</param>
    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource,
        string? @namespace,
        Func<JsonObject> document,
        WriteRequest request,
        CancellationToken cancellationToken) =>
        CreateAsync(new Creation(Admission, resource, @namespace, null, document, request), cancellationToken);

    /// <summary>Creates the object that a request's path names.</summary>
    public Task<ResourceObject> CreateAsync(
        ResourceKey key, Func<JsonObject> document, WriteRequest request, CancellationToken cancellationToken) =>
        CreateAsync(
            new Creation(Admission, key.Resource, key.Namespace, key.Name, document, request), cancellationToken);

    /// <summary>Replaces an object or a subresource.</summary>
    /// <param name="document">Returns a mutable copy of the request body, as for a create.</param>
    /// <param name="onCreate">Called if the object does not exist and its kind allows create on update.</param>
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
            // With a resourceVersion, the caller expects an existing object.
            if (document().Metadata().Text("resourceVersion").Length > 0) throw;
            onCreate?.Invoke();
            return await CreateAsync(key, document, request, cancellationToken);
        }
    }

    /// <summary>Patches an object or a subresource.</summary>
    public async Task<ResourceObject> PatchAsync(
        ResourceKey key,
        string? subresource,
        PatchKind kind,
        JsonNode patch,
        WriteRequest request,
        CancellationToken cancellationToken) => kind == PatchKind.Apply
        ? (await this.ApplyAsync(key, subresource, patch, request, cancellationToken)).Object
        : await UpdateAsync(Update.Of(Admission, key, subresource, kind, patch, request), cancellationToken);

    /// <summary>Updates an object with a function of its current state.</summary>
    /// <param name="change">
    /// Receives the current object, including its resourceVersion, and returns the desired one as a new document.
    /// Called again after a conflict.
    /// </param>
    public Task<ResourceObject> ChangeAsync(
        ResourceKey key,
        string? subresource,
        WriteRequest request,
        Func<JsonObject, JsonObject> change,
        CancellationToken cancellationToken) =>
        UpdateAsync(new Update(Admission, key, subresource, request, change), cancellationToken);

    public async Task<DeleteResult> DeleteAsync(
        ResourceKey key, DeleteRequest request, CancellationToken cancellationToken)
    {
        var deletion = new Deletion(Admission, key, request);
        await Context.ExecuteAsync(deletion, cancellationToken);
        return deletion.Result;
    }

    /// <summary>Deletes a pod unless that violates its disruption budget or it is a workload's only replica.</summary>
    /// <exception cref="ApiException">429 if the pod cannot be evicted now; a retry may succeed.</exception>
    public async Task EvictAsync(ResourceKey pod, DeleteRequest request, CancellationToken cancellationToken)
    {
        var eviction = new Eviction(Admission, pod, request);
        await Context.ExecuteAsync(eviction, cancellationToken);
        if (eviction.IsPostponed) throw ApiErrors.OnlyReplica(pod.Name);
    }

    /// <summary>Deletes all listed objects, ignoring those that are deleted concurrently.</summary>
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
                // Deleted concurrently.
                continue;
            }
        }

        return page;
    }

    /// <summary>Binds a pod to a node.</summary>
    public Task BindAsync(PodBinding binding, WriteRequest request, CancellationToken cancellationToken) =>
        Context.ExecuteAsync(new Binding(Admission, binding, request), cancellationToken);

    /// <summary>Binds pods to nodes, in a single log entry if they fit.</summary>
    /// <returns>The error of each binding, in order, or null where it succeeded.</returns>
    public async Task<IReadOnlyList<ApiStatus?>> BindAsync(
        IReadOnlyList<PodBinding> bindings, WriteRequest request, CancellationToken cancellationToken)
    {
        Write[] writes = [.. bindings.Select(binding => new Binding(Admission, binding, request))];
        await Context.ExecuteAsync(writes, cancellationToken);
        return [.. writes.Select(write => write.Rejection?.Status)];
    }

    /// <summary>Closes an offer and creates its pods, for which the caller needs the usual permission.</summary>
    public async Task<ResourceObject> RespondToOfferAsync(
        ResourceKey offer, OfferResponse response, WriteRequest request, CancellationToken cancellationToken)
    {
        if (response.Pods.Count > 0)
        {
            Authorizer.Require(request.Caller, AccessRequest.For("create", Pod.Resource, offer.Namespace));
        }

        var acceptance = new OfferAcceptance(Admission, offer, response, request);
        await Context.ExecuteAsync(acceptance, cancellationToken);
        return acceptance.Closed;
    }

    /// <summary>Opens a cursor over a resource's changes after a revision. The caller must dispose it.</summary>
    /// <remarks>
    /// A client can be ahead of this server but never ahead of a quorum. If it is, its revision comes from another
    /// cluster or predates a restore, and the cursor's first read fails so that it lists again.
    /// </remarks>
    /// <param name="isConverted">Whether the caller passes the changes to <see cref="ConvertAsync"/>.</param>
    public async ValueTask<WatchCursor> WatchAsync(
        Selection selection, long afterRevision, CancellationToken cancellationToken, bool isConverted = false)
    {
        var isOfAnotherHistory = afterRevision > Context.Store.Latest.Revision.Value
            && afterRevision > (await Context.Store.ReadAsync(cancellationToken)).Revision.Value;
        var current = Current(selection);
        return Feeds.Open(isConverted ? current.DeferFields() : current, afterRevision, isOfAnotherHistory);
    }

    /// <summary>Converts the changes that a cursor has read, if their kind has a conversion webhook.</summary>
    /// <exception cref="ApiException">500 if the webhook fails.</exception>
    public async ValueTask ConvertAsync(
        WatchCursor cursor, List<SelectedChange> changes, CancellationToken cancellationToken)
    {
        var resource = cursor.Selection.Resource;
        if (!ConversionWebhooks.Apply(resource) || changes.Count == 0) return;
        await ConvertEachAsync(resource, changes, cancellationToken);
        if (cursor.Selection.DeferredFields is not { } fields) return;
        var before = changes.ConvertAll(
            one => one.Type == WatchEventType.Modified ? one with { UsesPrevious = true } : one);
        await ConvertEachAsync(resource, before, cancellationToken);
        var selected = changes.Zip(before, (one, old) => one.Filter(fields, old)).OfType<SelectedChange>().ToList();
        changes.Clear();
        changes.AddRange(selected);
        // The caller waits if no change is left, but the feed may have ended.
        if (changes.Count == 0) cursor.Wake();
    }

    private async Task ConvertEachAsync(
        ResourceDescriptor resource, List<SelectedChange> changes, CancellationToken cancellationToken)
    {
        // The feed of a CRD that has only just got its webhook is about to end.
        if (changes.Exists(change => change.Change.Stored is null)) return;
        var records = await Context.Conversions.ConvertAsync(
            [.. changes.Select(one => (one.UsesPrevious ? one.Change.Stored?.Previous : one.Change.Stored?.Current)!)],
            resource, cancellationToken);
        for (var i = 0; i < changes.Count; i++)
        {
            var atChange = records[i] with { Modified = new(changes[i].Revision) };
            changes[i] = changes[i] with { Converted = StoredObjects.ToObject(resource, atChange) };
        }
    }

    /// <summary>Runs admission for an exec, attach, port forwarding or proxy request.</summary>
    public Task AdmitConnectAsync(
        ResourceKey key, string subresource, JsonObject options, Caller caller, CancellationToken cancellationToken) =>
        Admission.AdmitAsync(
            new(new AdmissionTarget(key.Resource, subresource, AdmissionOperation.Connect), caller,
                Context.Store.Latest, [])
            {
                Namespace = key.Namespace,
                PathName = key.Name,
                Object = options,
            },
            cancellationToken);

    public ValueTask DisposeAsync() => Feeds.DisposeAsync();

    /// <summary>Resolves the current descriptor of a custom resource, since the caller's may be stale.</summary>
    public ResourceDescriptor Current(ResourceDescriptor resource) =>
        resource.Custom is null ? resource : Context.Kinds.Find(resource, Context.Store.Latest).Resource;

    private Selection Current(Selection selection) =>
        selection.Resource.Custom is null ? selection : selection with { Resource = Current(selection.Resource) };

    private static async ValueTask<ResourceObject> GetComputedAsync(
        ComputedList list, ResourceKey key, Freshness freshness, CancellationToken cancellationToken)
    {
        var one = Selection.Parse(key.Resource, key.Namespace, null, FieldSelector.ForName(key.Name));
        var page = await list(new(one, freshness), cancellationToken);
        return page.Records.Count == 1
            ? StoredObjects.ToObject(key.Resource, page.Records[0])
            : throw ApiErrors.NotFound(key.Resource, key.Name);
    }

    private async Task<ResourceObject> CreateAsync(Creation creation, CancellationToken cancellationToken)
    {
        await Context.ExecuteAsync(creation, cancellationToken);
        return await RecountAsync(creation.Created, creation.Request, isStatus: false, cancellationToken);
    }

    private async Task<ResourceObject> UpdateAsync(Update update, CancellationToken cancellationToken)
    {
        await Context.ExecuteAsync(update, cancellationToken);
        if (update is { Revision: > 0, IsReport: false }) Writers.Add(update.Revision, update.Request);
        return await RecountAsync(update.Updated, update.Request, update.IsReport, cancellationToken);
    }

    // A quota's initial usage is counted from one view, and objects can change before it commits. After that every
    // write charges it, so a second count is exact; it writes nothing if the first was. As on Kubernetes, a client that
    // writes the status gets back what it wrote, and the recount then corrects it.
    private async Task<ResourceObject> RecountAsync(
        ResourceObject written, WriteRequest request, bool isStatus, CancellationToken cancellationToken)
    {
        if (written.Resource != ResourceQuota.Resource || request.DryRun) return written;
        var again = new Update(Admission, written.Key, null, request, existing => (JsonObject)existing.DeepClone())
        {
            SkipsAsyncAdmission = true,
        };
        await Context.ExecuteAsync(again, cancellationToken);
        return isStatus ? written : again.Updated;
    }
}
