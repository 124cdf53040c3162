using System.Text;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Watches;

namespace ControlPlane.ApiServer.Watches;

/// <summary>
/// A watcher's position in a resource's history. Watchers pull, so a slow one uses constant memory and delays no
/// others. The task that opens it disposes it, and is its only reader except while it is parked.
/// </summary>
internal sealed class WatchCursor : IDisposable
{
    private readonly WatchFeeds _feeds;
    private readonly ResourceFeed _feed;
    private readonly Signal _signal = new();
    private readonly Lock _handOver = new();
    private readonly bool _isOfAnotherHistory;
    private readonly NodeInboxes.Inbox? _inbox;
    private long _after;
    private long? _position;
    private long _passed;
    private bool _isCatchingUp;

    // Set while the cursor is parked. Written under _handOver.
    private volatile IBroadcastReceiver? _receiver;
    private volatile bool _isDue;

    public WatchCursor(
        WatchFeeds feeds, ResourceFeed feed, Selection selection, long afterRevision, bool isOfAnotherHistory)
    {
        _feeds = feeds;
        _feed = feed;
        _after = afterRevision;
        _isOfAnotherHistory = isOfAnotherHistory;
        Selection = selection;
        if (selection.ExactNode is { } node) _inbox = feed.Inboxes.Open(node, Wake);
        else feed.Add(this);
        feeds.Count(1);
    }

    public Selection Selection { get; }

    /// <summary>If set, a pod that is removed at once is read as a <see cref="MarkedRemoval"/>.</summary>
    public TimeProvider? RemovalClock { get; set; }

    /// <summary>The revision to resume after. All changes up to it have been read.</summary>
    public long Revision => _after;

    /// <summary>The watcher no longer needs the feed's changes below this sequence. Readable from any thread.</summary>
    public long Passed => Volatile.Read(ref _passed);

    /// <summary>
    /// True once the CRD was changed or deleted and all remaining changes were read. The client must start a new watch.
    /// </summary>
    public bool HasEnded { get; private set; }

    /// <summary>Whether the next read would go to the store's history, because the feed starts later.</summary>
    public bool NeedsHistory => _after < Math.Min(_feed.FloorRevision, _inbox?.Floor ?? long.MaxValue);

    /// <summary>Whether the feed's broadcaster delivers new changes. Readable from any thread.</summary>
    public bool IsParked => _receiver is not null;

    /// <summary>Before the first read, skips revisions in which the selection is known to have no changes.</summary>
    public void SkipTo(long revision) => _after = revision;

    /// <summary>
    /// Appends about <paramref name="countMax"/> new changes to <paramref name="changes"/>, in complete revisions.
    /// Never blocks.
    /// </summary>
    /// <exception cref="ApiException">
    /// 410 if the cursor's revision is compacted or is not from this cluster.
    /// </exception>
    public void Read(List<SelectedChange> changes, int countMax)
    {
        if (_isOfAnotherHistory)
        {
            throw ApiErrors.Expired($"resource version {_after} was not issued by this cluster, whose newest is"
                + $" {_feeds.Store.Latest.Revision}: list again");
        }

        if (_inbox is not null && ReadInbox(_inbox, changes)) return;

        // Check before reading, so that everything appended before the end is read below.
        var isLast = _feed.HasEnded;
        var count = changes.Count;
        if (!TryReadRecent(changes, countMax)) ReadHistory(changes, countMax);
        HasEnded = isLast && changes.Count == count;
    }

    /// <summary>
    /// Like <see cref="Read"/>, but reads only the feed's ring. Returns false if the store's history is needed. Even
    /// then, it may have appended changes.
    /// </summary>
    public bool TryReadRecent(List<SelectedChange> changes, int countMax)
    {
        _position ??= _feed.FirstAfter(_after);
        Volatile.Write(ref _passed, _position ?? 0);
        return _position is not null && ReadRing(changes, countMax);
    }

    /// <summary>Completes when there may be new changes, or after <see cref="Wake"/>.</summary>
    public ValueTask WaitAsync() => _isCatchingUp ? YieldAsync() : _signal.WaitAsync();

    /// <summary>
    /// Like <see cref="WaitAsync"/>, but the feed's broadcaster calls <paramref name="receiver"/> for new changes until
    /// that returns false. No call is running or follows once this has completed.
    /// </summary>
    public async ValueTask ParkAsync(IBroadcastReceiver receiver)
    {
        // A cursor that is reading history only yields.
        lock (_handOver) _receiver = _isCatchingUp ? null : receiver;
        await WaitAsync();
        lock (_handOver) _receiver = null;
    }

    /// <summary>Resumes the watcher's own task, even if it is parked. Thread-safe.</summary>
    public void Wake() => _signal.Set();

    /// <summary>Marks a parked cursor for the broadcaster's next pass. Returns false if it is not parked.</summary>
    public bool TryMarkDue()
    {
        if (!IsParked) return false;
        _isDue = true;
        return true;
    }

    /// <summary>Delivers to a marked cursor, or wakes its task if that fails or it is no longer parked.</summary>
    /// <returns>Whether it was marked.</returns>
    public bool DeliverIfDue()
    {
        if (!_isDue) return false;
        _isDue = false;
        lock (_handOver)
        {
            if (_receiver?.TryDeliver() == true) return true;
            _receiver = null;
        }

        Wake();
        return true;
    }

    public void Dispose()
    {
        if (_inbox is not null) _feed.Inboxes.Close(_inbox);
        else _feed.Remove(this);
        _feeds.Count(-1);
    }

    // A watch that matches nothing would otherwise keep its thread while it reads all history from disk.
    private async ValueTask YieldAsync()
    {
        _isCatchingUp = false;
        await Task.Yield();
    }

    private bool ReadInbox(NodeInboxes.Inbox inbox, List<SelectedChange> changes)
    {
        // Read Processed first: everything processed by then has been delivered.
        var through = Math.Max(_after, _feeds.Processed);
        if (_feed.Inboxes.TryDrain(inbox, _after) is not { } delivered) return false;
        foreach (var change in delivered)
        {
            if (change.Revision > _after) Select(change, changes);
            through = Math.Max(through, change.Revision);
        }

        _after = through;
        _position = null;
        return true;
    }

    private bool ReadRing(List<SelectedChange> changes, int countMax)
    {
        // Read Processed first: everything processed before the ring is examined is guaranteed to be in it.
        var processed = _feeds.Processed;
        var end = _feed.NextSequence;
        var position = _position!.Value;
        var examined = 0;
        var last = _after;
        while (position < end)
        {
            if (_feed.At(position) is not { } change)
            {
                // Lapped by the writer. Discard the incomplete revision and fall back to the store's history.
                _position = null;
                changes.RemoveAll(read => read.Revision > _after);
                return false;
            }

            if (change.Revision != last)
            {
                if (examined >= countMax) break;
                if (last > _after) _after = last;
                last = change.Revision;
            }

            examined++;
            position++;
            if (change.Revision > _after) Select(change, changes);
        }

        // The caller waits if none of these changes matched, and the feed only signals new ones.
        if (position < end) Wake();
        _position = position;
        _after = position == end ? Math.Max(Math.Max(_after, last), processed) : Math.Max(_after, last);
        return true;
    }

    private void ReadHistory(List<SelectedChange> changes, int countMax)
    {
        var view = _feeds.Store.Latest;
        if (_after >= view.Revision.Value) return;
        switch (view.ReadChanges(new Revision(_after), countMax))
        {
            case ChangesOutcome.Compacted compacted:
                throw ApiErrors.Expired($"too old resource version: {_after} ({compacted.Floor})");
            case ChangesOutcome.Read read:
                var prefix = ObjectKeys.Prefix(_feed.Resource, null);
                // All agents of a lost server resume at once, so skip the pods of other nodes without parsing them.
                var node = Encoding.UTF8.GetBytes(Selection.ExactNode ?? "");
                foreach (var change in read.Changes)
                {
                    if (change.Key.Span.StartsWith(prefix)
                        && (change.Current?.Value.Span.IndexOf(node) >= 0
                            || change.Previous?.Value.Span.IndexOf(node) >= 0)
                        && ObjectChange.From(_feed.Resource, change, _feeds.Values) is { } seen)
                    {
                        Select(seen, changes);
                    }
                }

                _after = Math.Max(_after, read.Through.Value);
                _isCatchingUp = _after < view.Revision.Value;
                // More changes may be available already, and the feed only signals new ones.
                if (_isCatchingUp || _feed.FirstAfter(_after) is { } next && next < _feed.NextSequence)
                {
                    Wake();
                }

                break;
        }
    }

    private void Select(ObjectChange change, List<SelectedChange> changes)
    {
        if (Selection.TypeOf(change, out var usesPrevious) is not { } type) return;
        if (Selection.IsRedacted) change = change.Redacted;
        if (Selection.Redaction is { } redaction) change = change.RedactedBy(redaction);
        if (change.IsDeletion && RemovalClock is { } clock && change.AsMarkedRemoval(clock.GetUtcNow()) is { } marked)
        {
            changes.Add(new SelectedChange(WatchEventType.Modified, marked.Marking, UsesPrevious: false));
            change = marked.Removal;
        }

        var other = VersionConversion.NeedsConversion(Selection.Resource) ? Selection.Resource : null;
        changes.Add(new SelectedChange(type, change, usesPrevious, other));
    }
}
