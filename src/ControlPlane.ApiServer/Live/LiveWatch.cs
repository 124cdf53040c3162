using System.Runtime.CompilerServices;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// Watches a resource for the hub and the event stream. Sends a snapshot, a bookmark and then changes; given a
/// resourceVersion, only the changes after it. The snapshot is in revision order, so a client can resume from any
/// event.
/// </summary>
internal sealed class LiveWatch(LiveContext context, AccessGuard guard)
{
    // Bounds the references that a slow client holds. The changes themselves are shared by all watchers.
    private const int ChangesMax = 8192;
    private const int ChangesPerRead = 512;

    /// <returns>
    /// The events. Enumeration throws <see cref="ApiException"/> 410 if the reader's revision is compacted.
    /// </returns>
    /// <exception cref="ApiException">The request is invalid or forbidden.</exception>
    public IAsyncEnumerable<LiveEvent> Follow(
        LiveRequest? request, Caller caller, CancellationToken cancellationToken)
    {
        var selection = Resolve(request, caller, out var afterRevision);
        return FollowAsync(selection, afterRevision, request!.Snapshot != false, cancellationToken);
    }

    private async IAsyncEnumerable<LiveEvent> FollowAsync(Selection selection, long? afterRevision, bool hasSnapshot,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var pipeline = context.Pipeline;
        var pending = new Coalescer(isResumed: afterRevision is not null);
        if (afterRevision is null && hasSnapshot)
        {
            var snapshot = await pipeline.ListAsync(
                new ListRequest(selection, Freshness.Consistent), cancellationToken);
            var records = snapshot.Records.OrderBy(record => record.Modified).ToList();
            foreach (var (record, resumeAfter) in WithResumePoints(records, record => record.Modified.Value))
            {
                var json = StoredObjects.ToObject(selection.Resource, record).Json;
                yield return Event(WatchEventType.Added, json, resumeAfter);
            }

            afterRevision = snapshot.Revision;
            yield return Bookmark(snapshot.Revision);
        }
        else if (afterRevision is null)
        {
            afterRevision = (await pipeline.Context.Store.ReadAsync(cancellationToken)).Revision.Value;
            yield return Bookmark(afterRevision.Value);
        }

        using var cursor =
            await pipeline.WatchAsync(selection, afterRevision.Value, cancellationToken, isConverted: true);
        await using var cancelled = cancellationToken.UnsafeRegister(
            static state => ((WatchCursor)state!).Wake(), cursor);
        var stale = pipeline.Context.Staleness.RequireCurrent();
        await using var staled = stale.UnsafeRegister(static state => ((WatchCursor)state!).Wake(), cursor);
        var changes = new List<SelectedChange>();
        while (!cancellationToken.IsCancellationRequested)
        {
            RequireCurrent(stale);

            // Coalesce the changes that arrived while the previous events were being sent.
            while (pending.Count < ChangesMax && Read(cursor, changes))
            {
                await pipeline.ConvertAsync(cursor, changes, cancellationToken);
                changes.ForEach(pending.Add);
            }

            if (pending.Count == 0 && cursor.HasEnded)
            {
                throw ApiErrors.ServiceUnavailable(
                    $"the definition of {selection.Resource.QualifiedName} has changed or is gone; watch again");
            }

            if (pending.Count == 0) await cursor.WaitAsync();
            foreach (var (change, resumeAfter) in WithResumePoints(pending.Drain(), change => change.Revision))
            {
                yield return Event(change.Type, change.Encodings.Json, resumeAfter);
            }
        }
    }

    /// <param name="stale">Canceled when this server is no longer current.</param>
    /// <exception cref="ApiException">503 if it is.</exception>
    public static void RequireCurrent(CancellationToken stale)
    {
        if (!stale.IsCancellationRequested) return;
        throw ApiErrors.ServiceUnavailable("this server has fallen behind; watch again, on any server");
    }

    // One revision can change several objects. Only its last event may let a client resume after it.
    private static IEnumerable<(T Item, long ResumeAfter)> WithResumePoints<T>(List<T> items, Func<T, long> revisionOf)
    {
        for (var index = 0; index < items.Count; index++)
        {
            var revision = revisionOf(items[index]);
            var isIncomplete = index + 1 < items.Count && revisionOf(items[index + 1]) == revision;
            yield return (items[index], isIncomplete ? revision - 1 : revision);
        }
    }

    private static bool Read(WatchCursor cursor, List<SelectedChange> changes)
    {
        changes.Clear();
        cursor.Read(changes, ChangesPerRead);
        return changes.Count > 0;
    }

    /// <summary>Validates and authorizes a request, and returns its selection.</summary>
    /// <param name="afterRevision">Null to start with a snapshot.</param>
    /// <exception cref="ApiException">The request is invalid or forbidden.</exception>
    public Selection Resolve(LiveRequest? request, Caller caller, out long? afterRevision)
    {
        afterRevision = null;
        if (request is null)
        {
            throw ApiErrors.BadRequest("Watch takes one argument: {kind or resource, apiVersion, namespace,"
                + " labelSelector, fieldSelector, resourceVersion, snapshot}");
        }

        if (!string.IsNullOrEmpty(request.ResourceVersion))
        {
            if (!RevisionNumber.TryParse(request.ResourceVersion, out var revision))
            {
                throw ApiErrors.BadRequest($"resourceVersion \"{request.ResourceVersion}\" is not valid;"
                    + " omit it to start with a snapshot");
            }

            if (revision > 0) afterRevision = revision;
        }

        var resource = FindResource(request.Kind, request.Resource, request.ApiVersion);
        if (!resource.Verbs.Contains("watch"))
        {
            throw ApiErrors.BadRequest($"{resource.QualifiedName} cannot be watched");
        }

        var @namespace = string.IsNullOrEmpty(request.Namespace) || !resource.IsNamespaced ? null : request.Namespace;
        var list = AccessRequest.For("list", resource, @namespace);
        list = list with { Name = RequestInfo.NameIn(request.FieldSelector) };
        guard.Require(caller, list);
        guard.Require(caller, list with { Verb = "watch" });
        var selection = Selection.Parse(resource, @namespace, request.LabelSelector, request.FieldSelector);
        return context.Pipeline.VisibleTo(caller, selection);
    }

    /// <exception cref="ApiException">The kind is not served.</exception>
    public ResourceDescriptor FindResource(string? kind, string? resource, string? apiVersion)
    {
        var registry = context.Pipeline.Context.Kinds.Latest;
        var typed = string.IsNullOrEmpty(resource) ? kind : resource;
        if (string.IsNullOrEmpty(typed))
        {
            throw ApiErrors.BadRequest("name what to watch: kind (such as \"Pod\") or resource (such as \"pods\")");
        }

        if (string.IsNullOrEmpty(apiVersion))
        {
            return registry.TryFindByUserInput(typed, out var match)
                ? match
                : throw ApiErrors.BadRequest($"the server has no resource \"{typed}\"");
        }

        var asKind = GroupVersionKind.From(apiVersion, typed);
        return registry.TryFind(asKind, out var found)
            || registry.TryFind(asKind.Group, asKind.Version, typed, out found)
                ? found
                : throw ApiErrors.BadRequest($"the server has no \"{typed}\" in \"{apiVersion}\"");
    }

    private static LiveEvent Bookmark(long revision) => new("BOOKMARK", revision.ToString(), LiveObject.None);

    private static LiveEvent Event(WatchEventType type, ReadOnlyMemory<byte> json, long revision) =>
        new(
            type switch { WatchEventType.Added => "ADDED", WatchEventType.Modified => "MODIFIED", _ => "DELETED" },
            revision.ToString(), new LiveObject(json));
}
