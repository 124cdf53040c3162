using System.Runtime.CompilerServices;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Security;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Live;

/// <summary>Follows the objects of a kind, for the hub and for the event stream. A snapshot first, then a bookmark,
/// then changes; with a resourceVersion, only what came after it. Every event's resourceVersion is a place to resume
/// from, within the snapshot too: it comes in the order of revisions.</summary>
internal sealed class LiveWatch(LiveContext context)
{
    // A slow client holds at most this many references to changes, which all watchers share.
    private const int ChangesMax = 8192;
    private const int ChangesPerRead = 512;

    /// <returns>The events. Reading them ends with <see cref="ApiException"/> 410 when the history no longer reaches
    /// back to where the reader is.</returns>
    /// <exception cref="ApiException">The request is wrong or forbidden.</exception>
    public IAsyncEnumerable<LiveEvent> Follow(
        LiveRequest? request, Caller caller, CancellationToken cancellationToken)
    {
        var selection = Understand(request, caller, out var afterRevision);
        return FollowAsync(selection, afterRevision, request!.Snapshot != false, cancellationToken);
    }

    private async IAsyncEnumerable<LiveEvent> FollowAsync(Selection selection, long? afterRevision, bool hasSnapshot,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var pipeline = context.Pipeline;
        if (afterRevision is null && hasSnapshot)
        {
            var snapshot = await pipeline.ListAsync(
                new ListRequest(selection, Freshness.Consistent), cancellationToken);
            foreach (var record in snapshot.Records.OrderBy(record => record.Modified))
            {
                yield return Event(
                    WatchEventType.Added, StoredObjects.ToObject(selection.Resource, record).Json,
                    record.Modified.Value);
            }

            afterRevision = snapshot.Revision;
            yield return Bookmark(snapshot.Revision);
        }
        else if (afterRevision is null)
        {
            afterRevision = (await pipeline.Context.Store.ReadAsync(cancellationToken)).Revision.Value;
            yield return Bookmark(afterRevision.Value);
        }

        using var cursor = await pipeline.WatchAsync(selection, afterRevision.Value, cancellationToken);
        await using var cancelled = cancellationToken.UnsafeRegister(
            static state => ((WatchCursor)state!).Wake(), cursor);
        var changes = new List<SelectedChange>();
        var pending = new Coalescer();
        while (!cancellationToken.IsCancellationRequested)
        {
            // The client takes an event only when the one before has left; changes that came in the meantime are
            // reduced here.
            while (pending.Count < ChangesMax && Read(cursor, changes)) changes.ForEach(pending.Add);
            if (pending.Count == 0 && cursor.HasEnded) yield break;
            if (pending.Count == 0) await cursor.WaitAsync();
            foreach (var change in pending.Drain()) yield return Event(change.Type, change.Forms.Json, change.Revision);
        }
    }

    private static bool Read(WatchCursor cursor, List<SelectedChange> changes)
    {
        changes.Clear();
        cursor.Read(changes, ChangesPerRead);
        return changes.Count > 0;
    }

    /// <summary>The objects that a request is about, once its caller may see them.</summary>
    /// <param name="afterRevision">Null: begin with a snapshot.</param>
    /// <exception cref="ApiException">The request is wrong or forbidden.</exception>
    public Selection Understand(LiveRequest? request, Caller caller, out long? afterRevision)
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
                throw ApiErrors.BadRequest($"resourceVersion \"{request.ResourceVersion}\" is not one this server gave"
                    + " out; leave it out to begin with a snapshot");
            }

            if (revision > 0) afterRevision = revision;
        }

        var resource = FindResource(request.Kind, request.Resource, request.ApiVersion);
        if (!resource.Verbs.Contains("watch"))
        {
            throw ApiErrors.BadRequest($"{resource.QualifiedName} can not be watched");
        }

        var @namespace = string.IsNullOrEmpty(request.Namespace) || !resource.IsNamespaced ? null : request.Namespace;
        foreach (var verb in (ReadOnlySpan<string>)["list", "watch"])
        {
            var access = new AccessRequest(verb, resource.Group, resource.Plural, null, @namespace, null, "");
            if (!context.Authorizer.Allows(caller, access))
            {
                throw ApiErrors.Forbidden(resource, null, access.DenialFor(caller));
            }
        }

        return Selection.Parse(resource, @namespace, request.LabelSelector, request.FieldSelector).SeenBy(caller);
    }

    /// <exception cref="ApiException">There is no such kind.</exception>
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
            return registry.TryFindByUserInput(typed, out var meant)
                ? meant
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
