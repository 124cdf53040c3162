using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Patches;

namespace ControlPlane.Client.Http;

/// <summary>
/// An HTTP client for ControlPlane or any Kubernetes API server. In addition to <see cref="ApiException"/>, members
/// throw <see cref="ServerUnreachableException"/> if no server responds.
/// </summary>
public sealed class HttpResourceClient(ApiConnection connection) : IResourceClient
{
    // Paging bounds the size of each response. All pages are read at the same revision.
    private const int PageSize = 5_000;

    // Each binding is one request. This many keep a connection busy while leaving streams for other requests.
    private const int BindingConcurrency = 32;

    private readonly ReportSender _reports = new(connection);

    /// <summary>The connection that all requests use.</summary>
    public ApiConnection Connection => connection;

    public async Task<ResourceObject> GetAsync(ResourceKey key, CancellationToken cancellationToken) =>
        ObjectBytes.Parse(
            key.Resource,
            await connection.FetchAsync(HttpMethod.Get, PathOf(key, null), cancellationToken: cancellationToken));

    public async Task<ResourceObject> GetForPodAsync(
        ResourceKey key, string podName, CancellationToken cancellationToken) =>
        ObjectBytes.Parse(
            key.Resource,
            await connection.FetchAsync(
                HttpMethod.Get, PathOf(key, null) + QueryString.Of(("pod", podName)),
                cancellationToken: cancellationToken));

    public Task<ResourceList> ListAsync(
        ResourceDescriptor resource, ListQuery query, CancellationToken cancellationToken) =>
        ListAsync(resource, query, static item => item, cancellationToken);

    /// <param name="select">Called as each object arrives. Returns the object to put in the list.</param>
    internal async Task<ResourceList> ListAsync(
        ResourceDescriptor resource, ListQuery query, Func<ResourceObject, ResourceObject> select,
        CancellationToken cancellationToken)
    {
        try
        {
            return await ListPagesAsync(resource, query, PageSize, select, cancellationToken);
        }
        catch (ApiException expired) when (expired.Status.Code == 410)
        {
            // The first page's revision was compacted during paging. Fall back to a single unpaged request.
            return await ListPagesAsync(resource, query, null, select, cancellationToken);
        }
    }

    public IAsyncEnumerable<WatchEvent> WatchAsync(
        ResourceDescriptor resource, ListQuery query, long afterRevision, CancellationToken cancellationToken) =>
        WatchAsync(resource, query, afterRevision, null, cancellationToken);

    /// <param name="deltas">If set, the server may send deltas. The events are whole objects in any case.</param>
    internal async IAsyncEnumerable<WatchEvent> WatchAsync(
        ResourceDescriptor resource,
        ListQuery query,
        long afterRevision,
        DeltaDecoder? deltas,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var path = resource.Path(query.Namespace)
            + QueryString.Of(
                ("watch", "1"), ("allowWatchBookmarks", "true"), ("resourceVersion", afterRevision.ToString()),
                ("labelSelector", query.LabelSelector), ("fieldSelector", query.FieldSelector), ("pod", query.ForPod),
                (CompactQuery.Parameter, query.IsCompact ? "1" : null), ("deltas", deltas is null ? null : "1"));
        var (opened, onLost) = await connection.OpenWatchAsync(path, cancellationToken);
        using var response = opened;
        await using var body = await ApiConnection.OpenBodyAsync(response, cancellationToken);
        using var watched = new IdleTimeoutReader(body, connection.Time, cancellationToken) { OnLost = onLost };
        await foreach (var line in WatchReader.LinesAsync(watched.ReadAsync))
        {
            yield return deltas?.Parse(line.Span) ?? WatchReader.Parse(resource, line.Span);
        }
    }

    public async Task<ResourceObject> CreateAsync(
        ResourceDescriptor resource,
        string? @namespace,
        ReadOnlyMemory<byte> json,
        WriteQuery query,
        CancellationToken cancellationToken) =>
        ObjectBytes.Parse(
            resource,
            await connection.FetchAsync(
                HttpMethod.Post, resource.Path(@namespace) + WriteParameters(query), json,
                cancellationToken: cancellationToken));

    public async Task<ResourceObject> UpdateAsync(
        ResourceKey key,
        string? subresource,
        ReadOnlyMemory<byte> json,
        WriteQuery query,
        CancellationToken cancellationToken) =>
        ObjectBytes.Parse(
            key.Resource,
            await connection.FetchAsync(
                HttpMethod.Put, PathOf(key, subresource) + WriteParameters(query), json,
                cancellationToken: cancellationToken));

    public async Task<ResourceObject> PatchAsync(
        ResourceKey key,
        string? subresource,
        PatchKind kind,
        ReadOnlyMemory<byte> patch,
        WriteQuery query,
        CancellationToken cancellationToken)
    {
        var contentType = kind switch
        {
            PatchKind.Json => "application/json-patch+json",
            PatchKind.Merge => "application/merge-patch+json",
            PatchKind.StrategicMerge => "application/strategic-merge-patch+json",
            PatchKind.Apply => "application/apply-patch+yaml",
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "unsupported patch type"),
        };
        return ObjectBytes.Parse(key.Resource, await connection.FetchAsync(
            HttpMethod.Patch, PathOf(key, subresource)
                + WriteParameters(query), patch, contentType, cancellationToken: cancellationToken));
    }

    public async Task ReportAsync(ResourceKey pod, ReadOnlyMemory<byte> patch, CancellationToken cancellationToken)
    {
        if (await _reports.TrySendAsync(pod, patch, cancellationToken)) return;
        await PatchAsync(pod, "status", PatchKind.StrategicMerge, patch, WriteQuery.Default, cancellationToken);
    }

    public async Task<ResourceObject> DeleteAsync(
        ResourceKey key, DeleteQuery query, CancellationToken cancellationToken)
    {
        var response = await connection.FetchAsync(
            HttpMethod.Delete, PathOf(key, null), DeleteOptions(query), cancellationToken: cancellationToken);
        // On success the server returns either the object or a Status that identifies it.
        return IsStatus(response)
            ? new(key.Resource, key.Namespace, key.Name, StatusBody.TryParse(response)?.Details?.Uid ?? "", 0, response)
            : ObjectBytes.Parse(key.Resource, response);
    }

    public async Task<IReadOnlyList<ApiStatus?>> BindAsync(
        IReadOnlyList<PodBinding> bindings, CancellationToken cancellationToken)
    {
        var outcomes = new ApiStatus?[bindings.Count];
        await Parallel.ForEachAsync(
            Enumerable.Range(0, bindings.Count),
            new ParallelOptions { MaxDegreeOfParallelism = BindingConcurrency, CancellationToken = cancellationToken },
            async (i, token) =>
            {
                var binding = bindings[i];
                var path = $"/api/v1/namespaces/{binding.Namespace}/pods/{binding.Name}/binding";
                try
                {
                    await connection.FetchAsync(HttpMethod.Post, path, BindingBody(binding), cancellationToken: token);
                }
                catch (ApiException rejection)
                {
                    outcomes[i] = rejection.Status;
                }
            });
        return outcomes;
    }

    public async Task<ResourceObject> RespondToOfferAsync(
        ResourceKey offer, OfferResponse response, WriteQuery query, CancellationToken cancellationToken) =>
        ObjectBytes.Parse(
            offer.Resource,
            await connection.FetchAsync(
                HttpMethod.Post, PathOf(offer, OfferResponse.Subresource) + WriteParameters(query),
                JsonBytes.Of(response.ToDocument()), cancellationToken: cancellationToken));

    private async Task<ResourceList> ListPagesAsync(
        ResourceDescriptor resource, ListQuery query, int? pageSize, Func<ResourceObject, ResourceObject> select,
        CancellationToken cancellationToken)
    {
        var items = new List<ResourceObject>();
        long revision = 0;
        string? next = null;
        do
        {
            // A continue token already contains the revision.
            var at = next is null ? query.AtRevision?.ToString(CultureInfo.InvariantCulture) : null;
            var path = resource.Path(query.Namespace)
                + QueryString.Of(
                    ("labelSelector", query.LabelSelector), ("fieldSelector", query.FieldSelector),
                    ("limit", pageSize?.ToString()), ("continue", next), ("pod", query.ForPod),
                    (CompactQuery.Parameter, query.IsCompact ? "1" : null),
                    ("resourceVersion", at), ("resourceVersionMatch", at is null ? null : "Exact"));
            var page = new ListPageReader(resource, item => items.Add(select(item)));
            await connection.ReadAsync(path, page.ReadAsync, cancellationToken);
            if (next is null) revision = page.Revision;
            next = page.Continue;
        }
        while (!string.IsNullOrEmpty(next));
        return new(items, revision);
    }

    private static string PathOf(ResourceKey key, string? subresource) =>
        key.Resource.Path(key.Namespace, Uri.EscapeDataString(key.Name), subresource);

    // Request strict validation, as kubectl does, so that a misspelled field is rejected instead of dropped.
    private static string WriteParameters(WriteQuery query) =>
        QueryString.Of(
            ("fieldManager", query.FieldManager), ("dryRun", query.DryRun ? "All" : null),
            ("fieldValidation", "Strict"), ("force", query.Force ? "true" : null),
            ("ownerVersion", query.OwnerVersion?.ToString(CultureInfo.InvariantCulture)));

    private static bool IsStatus(byte[] response)
    {
        var reader = new Utf8JsonReader(response);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var isKind = reader.ValueTextEquals("kind"u8);
            reader.Read();
            if (isKind) return reader.ValueTextEquals("Status"u8);
            reader.Skip();
        }

        return false;
    }

    private static ReadOnlyMemory<byte> DeleteOptions(DeleteQuery query) => Write(writer =>
    {
        writer.WriteString("kind", "DeleteOptions");
        writer.WriteString("apiVersion", "v1");
        if (query.GracePeriodSeconds is { } seconds) writer.WriteNumber("gracePeriodSeconds", seconds);
        if (query.Propagation is { } propagation) writer.WriteString("propagationPolicy", propagation.ToString());
        if (query.Uid is null && query.ResourceVersion is null) return;
        writer.WriteStartObject("preconditions");
        if (query.Uid is not null) writer.WriteString("uid", query.Uid);
        if (query.ResourceVersion is { } revision) writer.WriteString("resourceVersion", revision.ToString());
        writer.WriteEndObject();
    });

    private static ReadOnlyMemory<byte> BindingBody(PodBinding binding) => Write(writer =>
    {
        writer.WriteString("kind", "Binding");
        writer.WriteString("apiVersion", "v1");
        writer.WriteStartObject("metadata");
        writer.WriteString("name", binding.Name);
        writer.WriteString("namespace", binding.Namespace);
        if (binding.Uid.Length > 0) writer.WriteString("uid", binding.Uid);
        if (binding.Annotations is { } annotations)
        {
            writer.WriteStartObject("annotations");
            foreach (var (name, value) in annotations) writer.WriteString(name, value);
            writer.WriteEndObject();
        }

        writer.WriteEndObject();
        writer.WriteStartObject("target");
        writer.WriteString("kind", "Node");
        writer.WriteString("apiVersion", "v1");
        writer.WriteString("name", binding.NodeName);
        writer.WriteEndObject();
    });

    private static ReadOnlyMemory<byte> Write(Action<Utf8JsonWriter> fields)
    {
        var buffer = new System.Buffers.ArrayBufferWriter<byte>(256);
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            fields(writer);
            writer.WriteEndObject();
        }

        return buffer.WrittenMemory;
    }
}
