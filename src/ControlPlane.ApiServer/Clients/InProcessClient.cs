using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Clients;

/// <summary>
/// The API client for in-process components. It calls the pipeline directly, without HTTP, and its watch events share
/// one object and typed view with all other watchers. Acts as <see cref="Caller.Server"/> by default.
/// </summary>
public sealed class InProcessClient : IResourceClient
{
    private const int ChangesPerRead = 512;

    // Cluster-wide, because a batch can span namespaces.
    private static readonly AccessRequest Bind = new("create", "", "pods", "binding", null, null, "");

    private readonly ApiPipeline _pipeline;
    private readonly Caller _caller;
    private List<string>? _warnings;
    private long? _term;

    // A server has only a few dozen in-process watches. Agents and kubectl use HTTP.
    private ImmutableArray<OpenWatch> _watches = [];

    internal InProcessClient(ApiPipeline pipeline, Caller? caller = null)
    {
        _pipeline = pipeline;
        _caller = caller ?? Caller.Server;
    }

    IExtensionClient? IResourceClient.Extensions => ExtensionsOf?.Invoke(this);

    /// <summary>Set by the host, for the server's own identity only.</summary>
    internal Func<InProcessClient, IExtensionClient>? ExtensionsOf { get; init; }

    /// <summary>Returns a client whose requests are authorized and admitted as another user.</summary>
    public InProcessClient For(Caller caller) => new(_pipeline, caller) { _term = _term };

    /// <summary>Returns a client whose writes fail unless this server is the leader of a term.</summary>
    public InProcessClient InTerm(long term) => new(_pipeline, _caller) { _term = term, ExtensionsOf = ExtensionsOf };

    /// <summary>Returns a client that adds the warnings of its writes to a list, and so is not thread-safe.</summary>
    public InProcessClient WarningTo(List<string> warnings) =>
        new(_pipeline, _caller) { _warnings = warnings, _term = _term };

    public Task<ResourceObject> GetAsync(ResourceKey key, CancellationToken cancellationToken) =>
        RunAsync(AccessTo("get", key),
            () => _pipeline.GetAsync(key, Freshness.Consistent, _caller, cancellationToken).AsTask());

    public Task<ResourceList> ListAsync(
        ResourceDescriptor resource, ListQuery query, CancellationToken cancellationToken) =>
        RunAsync(AccessRequest.For("list", resource, query.Namespace), async () =>
        {
            var freshness = query.AtRevision is { } revision ? Freshness.Exactly(revision) : Freshness.Consistent;
            var page = await _pipeline.ListAsync(
                new ListRequest(_pipeline.VisibleTo(_caller, Selection.Of(resource, query)), freshness)
                { SkipsConversionWebhook = true }, cancellationToken);
            var items = new ResourceObject[page.Records.Count];
            for (var i = 0; i < items.Length; i++) items[i] = StoredObjects.ToObject(resource, page.Records[i]);
            return new ResourceList(items, page.Revision);
        });

    public async IAsyncEnumerable<WatchEvent> WatchAsync(
        ResourceDescriptor resource,
        ListQuery query,
        long afterRevision,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var cursor = await RunAsync(AccessRequest.For("watch", resource, query.Namespace), () =>
            _pipeline.WatchAsync(
                _pipeline.VisibleTo(_caller, Selection.Of(resource, query)), afterRevision, cancellationToken)
                .AsTask());
        await using var cancelled = cancellationToken.UnsafeRegister(
            static state => ((WatchCursor)state!).Wake(), cursor);
        var watch = new OpenWatch(cursor);
        ImmutableInterlocked.Update(ref _watches, (all, added) => all.Add(added), watch);
        try
        {
            var changes = new List<SelectedChange>();
            var lastSent = afterRevision;
            var isBookmarkRequested = false;
            while (!cancellationToken.IsCancellationRequested)
            {
                // Check before reading, so that the bookmark covers everything committed before it was requested.
                isBookmarkRequested |= watch.ConsumeBookmarkRequest();
                cursor.Read(changes, ChangesPerRead);
                foreach (var change in changes)
                {
                    lastSent = change.Revision;
                    yield return new WatchEvent(change.Type, change.Object, change.Revision);
                }

                if (cursor.HasEnded) yield break;
                if (changes.Count == 0)
                {
                    if (isBookmarkRequested && cursor.Revision > lastSent)
                    {
                        lastSent = cursor.Revision;
                        yield return new WatchEvent(WatchEventType.Bookmark, null, lastSent);
                    }

                    isBookmarkRequested = false;
                    await cursor.WaitAsync();
                }

                changes.Clear();
            }
        }
        finally
        {
            ImmutableInterlocked.Update(ref _watches, (all, ended) => all.Remove(ended), watch);
        }
    }

    public bool AskForBookmark(ResourceDescriptor resource)
    {
        foreach (var watch in _watches)
        {
            if (watch.Cursor.Selection.Resource.Kind == resource.Kind) watch.RequestBookmark();
        }

        return true;
    }

    public Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource,
        string? @namespace,
        ReadOnlyMemory<byte> json,
        WriteQuery query,
        CancellationToken cancellationToken) =>
        RunAsync(AccessRequest.For("create", resource, @namespace), () => _pipeline.CreateAsync(
            resource, @namespace, () => Parse(json), RequestOf(query), cancellationToken), json);

    public Task<ResourceObject> UpdateAsync(
        ResourceKey key,
        string? subresource,
        ReadOnlyMemory<byte> json,
        WriteQuery query,
        CancellationToken cancellationToken) =>
        RunAsync(AccessTo("update", key, subresource), () => _pipeline.UpdateAsync(
            key, subresource, () => Parse(json), RequestOf(query), cancellationToken), json);

    public Task<ResourceObject> PatchAsync(
        ResourceKey key,
        string? subresource,
        PatchKind kind,
        ReadOnlyMemory<byte> patch,
        WriteQuery query,
        CancellationToken cancellationToken) =>
        RunAsync(AccessTo("patch", key, subresource), () => _pipeline.PatchAsync(
            key, subresource, kind, DocumentReader.ParsePatch(patch.Span), RequestOf(query), cancellationToken),
            patch);

    public Task<ResourceObject> DeleteAsync(
        ResourceKey key, DeleteQuery query, CancellationToken cancellationToken) =>
        RunAsync(AccessTo("delete", key), async () =>
        {
            var request = new DeleteRequest(
                _caller, query.Propagation, query.GracePeriodSeconds, query.Uid, query.ResourceVersion?.ToString(),
                DryRun: false, []);
            return (await _pipeline.DeleteAsync(key, request, cancellationToken)).Object;
        });

    /// <summary>Deletes a pod unless that would violate a PodDisruptionBudget.</summary>
    /// <exception cref="ApiException">429 if the eviction is not allowed now; the message gives the reason.</exception>
    public Task EvictAsync(ResourceKey pod, string uid, CancellationToken cancellationToken) =>
        RunAsync(AccessTo("create", pod, "eviction"), async () =>
        {
            var request = new DeleteRequest(_caller, null, null, uid, null, DryRun: false, _warnings ?? []);
            await _pipeline.EvictAsync(pod, request, cancellationToken);
            return true;
        });

    public async Task<IReadOnlyList<ApiStatus?>> BindAsync(
        IReadOnlyList<PodBinding> bindings, CancellationToken cancellationToken)
    {
        var outcomes = await RunAsync(
            Bind, () => _pipeline.BindAsync(bindings, RequestOf(WriteQuery.Default), cancellationToken));
        for (var i = 0; _pipeline.Audit is not null && i < bindings.Count; i++)
        {
            Audit(Bind with { Namespace = bindings[i].Namespace, Name = bindings[i].Name })
                ?.Annotate("controlplane.dev/node", bindings[i].NodeName).Complete(201, outcomes[i]);
        }

        return outcomes;
    }

    public Task<ResourceObject> RespondToOfferAsync(
        ResourceKey offer, OfferResponse response, WriteQuery query, CancellationToken cancellationToken) =>
        RunAsync(AccessTo("create", offer, OfferResponse.Subresource), () => _pipeline.RespondToOfferAsync(
            offer, OfferResponse.Parse(Parse(JsonBytes.Of(response.ToDocument())), offer.Name),
            RequestOf(query), cancellationToken));

    internal Task<JsonObject> GetScaleAsync(ResourceKey key, CancellationToken cancellationToken) =>
        RunAsync(AccessTo("get", key, "scale"), async () => Scales.Of(
            (await _pipeline.GetAsync(key, Freshness.Consistent, cancellationToken)).ToDocument(), key.Resource));

    internal Task UpdateScaleAsync(
        ResourceKey key, JsonObject scale, WriteQuery query, CancellationToken cancellationToken) =>
        RunAsync(AccessTo("update", key, "scale"), () => _pipeline.ScaleAsync(
            key, RequestOf(query), _ => scale.DeepClone().AsObject(), isApply: false, cancellationToken),
            JsonBytes.Of(scale));

    private static JsonObject Parse(ReadOnlyMemory<byte> json) => DocumentReader.Parse(json.Span, []);

    private WriteRequest RequestOf(WriteQuery query) =>
        new(_caller, query.IsStrict ? FieldValidation.Strict : FieldValidation.Ignore, query.DryRun, _warnings ?? [],
            query.FieldManager)
        {
            OwnerVersion = query.OwnerVersion,
            Force = query.Force,
        };

    private static AccessRequest AccessTo(string verb, ResourceKey key, string? subresource = null) =>
        AccessRequest.For(verb, key.Resource, key.Namespace, key.Name, subresource);

    // The server's own tasks may have inherited the origin of a request that started them.
    private AuditRecord? Audit(AccessRequest access) => _pipeline.Audit?.Begin(_caller, access,
        (ReferenceEquals(_caller, Caller.Server) ? null : AuditOrigin.Current) ?? AuditOrigin.InProcess);

    // Authorizes the call and maps store exceptions to API errors, so that this client fails like the HTTP client.
    private async Task<T> RunAsync<T>(AccessRequest access, Func<Task<T>> call, ReadOnlyMemory<byte> body = default)
    {
        Proposals.Term.Value = _term;
        var record = Audit(access)?.SetDecision(false);
        if (_pipeline.Audit is not null) AuditRecord.Current = record;
        try
        {
            _pipeline.Authorizer.Require(_caller, access);
            record?.SetDecision(true).SetRequest(body.Span);
            var result = await call();
            if (result is ResourceObject one) record?.SetResponse(one.Json.Span);
            record?.Complete(access.Verb == "create" ? 201 : 200);
            return result;
        }
        catch (StoreUnavailableException exception)
        {
            record?.Complete(503);
            throw ApiErrors.ServiceUnavailable(exception.Message, exception);
        }
        catch (Exception exception) when (record is not null)
        {
            record.Complete(500, (exception as ApiException)?.Status);
            throw;
        }
    }

    /// <summary>A watch on which a bookmark can be requested.</summary>
    private sealed class OpenWatch(WatchCursor cursor)
    {
        private bool _isBookmarkRequested;

        public WatchCursor Cursor => cursor;

        public void RequestBookmark()
        {
            Volatile.Write(ref _isBookmarkRequested, true);
            cursor.Wake();
        }

        /// <summary>Returns whether a bookmark was requested since the last call.</summary>
        public bool ConsumeBookmarkRequest() => Interlocked.Exchange(ref _isBookmarkRequested, false);
    }
}
