using System.Collections.Concurrent;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Watches;

namespace ControlPlane.ApiServer.Watches;

/// <summary>
/// Reads the store's changes once for all of this server's watchers and dispatches them to one feed per resource.
/// </summary>
internal sealed class WatchFeeds : IAsyncDisposable
{
    // Large enough to batch, and small enough to keep watch latency low.
    private const int ChangesPerRead = 512;

    private static readonly string Definitions = ObjectKeys.FeedName(CustomResourceDefinition.Resource);

    private readonly ConcurrentDictionary<string, ResourceFeed> _feeds = new(StringComparer.Ordinal);
    private readonly Dictionary<string, List<ObjectChange>> _batch = new(StringComparer.Ordinal);
    private readonly List<string> _redefined = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _opening = new();
    private readonly Task _loop;
    private long _processed;
    private long _expired;
    private long _cursorCount;

    public WatchFeeds(IReplicatedStore store, StoredValueValidator values)
    {
        Store = store;
        Values = values;
        _processed = store.Latest.Revision.Value;
        _loop = Task.Run(RunAsync);
    }

    public IReplicatedStore Store { get; }

    /// <summary>Validates stored values.</summary>
    public StoredValueValidator Values { get; }

    /// <summary>Every change up to this revision is in its feed.</summary>
    public long Processed => Volatile.Read(ref _processed);

    /// <summary>The number of open watchers.</summary>
    public long CursorCount => Volatile.Read(ref _cursorCount);

    /// <summary>Completes when the server stops. If it faults, watches no longer advance.</summary>
    public Task Completion => _loop;

    /// <summary>Opens a cursor over the changes after a revision. The caller must dispose it.</summary>
    /// <param name="isOfAnotherHistory">
    /// True if this cluster never issued the revision. The cursor then fails on its first read.
    /// </param>
    public WatchCursor Open(Selection selection, long afterRevision, bool isOfAnotherHistory = false)
    {
        var stored = VersionConversion.StoredAs(selection.Resource);
        var feed = FeedOf(ObjectKeys.FeedName(stored), stored);
        return new WatchCursor(this, feed, selection, afterRevision, isOfAnotherHistory);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _loop;
        _stopping.Dispose();
    }

    /// <summary>Adjusts the number of open cursors.</summary>
    public void Count(int delta) => Interlocked.Add(ref _cursorCount, delta);

    private ResourceFeed FeedOf(string name, ResourceDescriptor resource)
    {
        if (_feeds.TryGetValue(name, out var feed)) return feed;
        // Create the feed under the dispatch lock, at the loop's current revision, so that no change is missed.
        lock (_opening)
        {
            return _feeds.GetOrAdd(
                name, static (_, arguments) => new ResourceFeed(arguments.resource, arguments.Processed),
                (resource, Processed));
        }
    }

    private async Task RunAsync()
    {
        var stopping = _stopping.Token;
        try
        {
            while (true)
            {
                await Store.WaitForChangeAsync(new Revision(_processed), stopping);
                while (ReadOnce())
                {
                    stopping.ThrowIfCancellationRequested();
                }
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // Shutting down. Watches end through their own tokens.
        }
    }

    private bool ReadOnce()
    {
        var view = Store.Latest;
        if (view.Revision.Value <= _processed) return false;
        lock (_opening)
        {
            switch (view.ReadChanges(new Revision(_processed), ChangesPerRead))
            {
                case ChangesOutcome.Read read:
                    Dispatch(read.Changes);
                    Expire(view.CompactionFloor.Value);
                    Volatile.Write(ref _processed, Math.Max(_processed, read.Through.Value));
                    break;
                case ChangesOutcome.Compacted:
                    // The history was compacted past our position (a snapshot was installed). Reset the feeds; cursors
                    // find out from the store.
                    foreach (var (name, feed) in _feeds)
                    {
                        feed.Reset(view.Revision.Value);
                        // Its CRD may have changed in the gap.
                        if (feed.Resource.Custom is not null && _feeds.TryRemove(name, out _)) feed.End();
                    }

                    Volatile.Write(ref _processed, view.Revision.Value);
                    break;
            }
        }

        return true;
    }

    private void Expire(long compacted)
    {
        if (compacted <= _expired) return;
        _expired = compacted;
        foreach (var (_, feed) in _feeds) feed.ExpireThrough(compacted);
    }

    private void Dispatch(IReadOnlyList<Change> changes)
    {
        foreach (var change in changes)
        {
            if (ObjectKeys.FeedNameOf(change.Key.Span) is not { } feedName) continue;
            if (feedName == Definitions && RedefinedBy(change) is { } redefined) _redefined.Add(redefined);
            if (!_feeds.TryGetValue(feedName, out var feed)) continue;

            if (ObjectChange.From(feed.Resource, change, Values) is not { } seen) continue;
            if (!_batch.TryGetValue(feedName, out var batch)) _batch.Add(feedName, batch = []);
            batch.Add(seen);
        }

        foreach (var (feedName, batch) in _batch)
        {
            if (batch.Count == 0) continue;
            _feeds[feedName].Append(batch);
            batch.Clear();
        }

        foreach (var feedName in _redefined)
        {
            if (_feeds.TryRemove(feedName, out var feed)) feed.End();
        }

        _redefined.Clear();
    }

    // Returns the feed name of a custom resource whose CRD was changed or deleted. Its watches end, so that clients
    // pick up the new columns, versions and schema, or get a 404.
    private string? RedefinedBy(Change change)
    {
        if (change.Previous is not { } before || Values.Check(CustomResourceDefinition.Resource, before) is null)
        {
            return null;
        }

        var previous = StoredObjects.ToDocument(before);
        if (change.Current is { } after && Values.Check(CustomResourceDefinition.Resource, after) is { } current
            && CustomDefinition.IsSame(previous, StoredObjects.ToDocument(current)))
        {
            return null;
        }

        return $"{previous.Text("spec", "group")}/{previous.Text("spec", "names", "plural")}";
    }
}
