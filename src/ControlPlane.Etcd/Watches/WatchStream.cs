using System.IO.Pipelines;
using ControlPlane.Etcd.Keys;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Etcd.Stores;
using ControlPlane.Store;
using ControlPlane.Store.Watches;
using Google.Protobuf;

namespace ControlPlane.Etcd.Watches;

/// <summary>
/// The watches of one client stream. A single loop writes responses. Client requests and the hub only enqueue work for
/// it.
/// </summary>
/// <param name="hub">Dispatches the store's changes.</param>
/// <param name="store">Provides the response headers.</param>
/// <param name="responseBytesMax">The size limit for responses that span several revisions, and for fragments.</param>
/// <remarks>Lock order: the hub's lock, then this one.</remarks>
internal sealed class WatchStream(WatchHub hub, ServedStore store, int responseBytesMax)
{
    // A watch with more pending events falls back to its cursor. At 1 KB per event, a thousand slow watches share no
    // more than history already holds.
    private const int PendingEventsMax = 1000;

    // The batch size of an unsynced watch: enough to amortize a flush without starving the stream's other watches.
    private const int ChangesPerRead = 500;

    // The bytes written per stream before waiting for a flush. Bounds the memory that a slow client can hold.
    private const int UnsentBytesMax = 64 << 10;

    private static readonly ByteString FirstKey = ByteString.CopyFrom(0);

    private readonly Lock _gate = new();
    private readonly Signal _work = new();
    private readonly Dictionary<long, Watch> _watches = [];
    private readonly Queue<WatchResponse> _replies = new();
    private readonly Queue<Watch> _queue = new();
    private long _nextId;
    private bool _isProgressRequested;
    private bool _isProgressDue;

    public void Wake() => _work.Set();

    /// <summary>Handles a client request. The loop writes the response before any of the watch's events.</summary>
    public void Handle(WatchRequest request)
    {
        switch (request.RequestUnionCase)
        {
            case WatchRequest.RequestUnionOneofCase.CreateRequest:
                Create(request.CreateRequest);
                break;
            case WatchRequest.RequestUnionOneofCase.CancelRequest:
                Cancel(request.CancelRequest.WatchId);
                break;
            case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                lock (_gate) _isProgressRequested = true;
                Wake();
                break;
        }
    }

    /// <summary>Schedules a progress notification for idle watches that requested them.</summary>
    public void NotifyProgress()
    {
        lock (_gate) _isProgressDue = _watches.Values.Any(watch => watch.WantsProgress);
        Wake();
    }

    /// <summary>Writes responses until canceled or until the client stops reading.</summary>
    /// <param name="body">The response body, whose headers are already sent.</param>
    public async Task WriteAsync(PipeWriter body, CancellationToken cancellationToken)
    {
        var frames = new WatchResponseFrames(body);
        while (true)
        {
            await _work.WaitAsync(cancellationToken);
            bool hasWritten;
            do
            {
                hasWritten = false;
                // Read this first. All events up to this revision are written below, so the progress reported afterward
                // is accurate.
                var through = hub.Through;
                for (var left = QueuedCount(); left > 0 && TryDequeue(out var item); left--)
                {
                    WriteItem(item, frames);
                    hasWritten = true;
                    if (frames.WrittenBytes > UnsentBytesMax && !await TryFlushAsync(body, frames, cancellationToken))
                    {
                        return;
                    }
                }

                foreach (var progress in Progress(through))
                {
                    frames.Write(progress);
                    hasWritten = true;
                }

                if (frames.WrittenBytes > 0 && !await TryFlushAsync(body, frames, cancellationToken)) return;
            }
            while (hasWritten);
        }
    }

    private static async ValueTask<bool> TryFlushAsync(
        PipeWriter body, WatchResponseFrames frames, CancellationToken cancellationToken)
    {
        frames.WrittenBytes = 0;
        return !(await body.FlushAsync(cancellationToken)).IsCompleted;
    }

    /// <summary>Marks the watch as synced, unless it was canceled. Called by the hub.</summary>
    public bool TryMarkSynced(Watch watch)
    {
        lock (_gate)
        {
            if (watch.IsCancelled) return false;
            return watch.IsSynced = true;
        }
    }

    /// <summary>Queues the matching events of one revision. Called by the hub.</summary>
    /// <param name="watch">The watch.</param>
    /// <param name="revision">
    /// All events of the revision in the watch's range. Each revision is offered only once.
    /// </param>
    public OfferResult Offer(Watch watch, ReadOnlySpan<SharedEvent> revision)
    {
        lock (_gate)
        {
            if (!watch.IsSynced) return OfferResult.Ignored;
            var pending = watch.Pending;
            var countBefore = pending.Count;
            foreach (var one in revision)
            {
                if (!watch.Matches(one.Change)) continue;
                if (countBefore >= PendingEventsMax)
                {
                    MarkUnsynced(watch, new Revision(one.Change.Revision.Value - 1));
                    return OfferResult.Overflowed;
                }

                pending.Add(one);
            }

            if (pending.Count == countBefore) return OfferResult.Ignored;
            Enqueue(watch);
            return OfferResult.Queued;
        }
    }

    /// <summary>
    /// Marks the watch as unsynced, so that it reads the changes after <paramref name="offered"/> from history. Called
    /// by the hub.
    /// </summary>
    public void MarkUnsynced(Watch watch, Revision offered)
    {
        lock (_gate)
        {
            watch.IsSynced = false;
            if (offered > watch.Cursor) watch.Cursor = offered;
            Enqueue(watch);
        }
    }

    /// <summary>Cancels all watches after the client has disconnected.</summary>
    public void Close()
    {
        List<Watch> watches;
        lock (_gate)
        {
            watches = [.. _watches.Values];
            foreach (var watch in watches) watch.IsCancelled = true;
            _watches.Clear();
        }

        foreach (var watch in watches) hub.Remove(watch);
    }

    private void Create(WatchCreateRequest request)
    {
        var newest = hub.Store.Latest.Revision;
        // An empty key means the lowest possible key.
        var range = KeyRange.Of(request.Key.IsEmpty ? FirstKey : request.Key, request.RangeEnd);
        var created = new WatchResponse { Header = store.Header(newest), Created = true };
        lock (_gate)
        {
            if (range.IsEmpty || _watches.ContainsKey(request.WatchId) && request.WatchId != 0)
            {
                created.WatchId = -1;
                created.Canceled = true;
                created.CancelReason = range.IsEmpty
                    ? "mvcc: watcher range is empty"
                    : "mvcc: duplicate watch ID provided on the WatchStream";
                _replies.Enqueue(created);
            }
            else
            {
                var id = request.WatchId;
                if (id == 0)
                {
                    while (_watches.ContainsKey(_nextId)) _nextId++;
                    id = _nextId++;
                }

                created.WatchId = id;
                var watch = new Watch(
                    this, id, request, range,
                    request.StartRevision > 0 ? new Revision(request.StartRevision) : newest.Next);
                _watches.Add(id, watch);
                _replies.Enqueue(created);
                Enqueue(watch);
            }
        }

        Wake();
    }

    private void Cancel(long id)
    {
        Watch? watch;
        lock (_gate)
        {
            if (!_watches.Remove(id, out watch)) return;
            watch.IsCancelled = true;
            _replies.Enqueue(new WatchResponse { Header = store.Header(), WatchId = id, Canceled = true });
        }

        hub.Remove(watch);
        Wake();
    }

    private void Enqueue(Watch watch)
    {
        if (watch.IsQueued) return;
        watch.IsQueued = true;
        _queue.Enqueue(watch);
    }

    private int QueuedCount()
    {
        lock (_gate) return _replies.Count + _queue.Count;
    }

    private bool TryDequeue(out Item item)
    {
        lock (_gate)
        {
            item = default;
            if (_replies.TryDequeue(out var reply))
            {
                item = new Item(reply, null!, [], IsSynced: true);
                return true;
            }

            while (_queue.TryDequeue(out var watch))
            {
                watch.IsQueued = false;
                if (watch.IsCancelled) continue;
                item = new Item(null, watch, watch.DrainPending(), watch.IsSynced);
                if (watch.IsSynced && item.Events.Count > 0) watch.Cursor = item.Events[^1].Change.Revision;
                return true;
            }

            return false;
        }
    }

    private void WriteItem(Item item, WatchResponseFrames frames)
    {
        if (item.Reply is not null) frames.Write(item.Reply);
        if (item.Events.Count > 0) Send(item.Watch, item.Events, item.Events[^1].Change.Revision, frames);
        if (!item.IsSynced) CatchUp(item.Watch, frames);
    }

    /// <summary>Reads one batch from history and requeues the watch, or marks it as synced.</summary>
    private void CatchUp(Watch watch, WatchResponseFrames frames)
    {
        if (hub.TrySync(watch)) return;
        var view = hub.Store.Latest;
        var outcome = view.ReadChanges(watch.Cursor, ChangesPerRead);
        if (outcome is ChangesOutcome.Compacted(var floor))
        {
            // Report the oldest available change, not the oldest state. At a snapshot's floor the state exists, but its
            // changes do not. If the cursor is within history, the archive is unreadable up to the reported floor.
            CancelCompacted(watch, watch.Cursor.Next < view.OldestChange ? view.OldestChange : floor.Next, frames);
            return;
        }

        var read = (ChangesOutcome.Read)outcome;
        var events = read.Changes.Where(watch.Matches).Select(change => new SharedEvent(change)).ToList();
        if (events.Count > 0) Send(watch, events, read.Through, frames);
        lock (_gate)
        {
            if (read.Through > watch.Cursor) watch.Cursor = read.Through;
            Enqueue(watch);
        }
    }

    private void CancelCompacted(Watch watch, Revision oldest, WatchResponseFrames frames)
    {
        lock (_gate)
        {
            if (watch.IsCancelled) return;
            watch.IsCancelled = true;
            _watches.Remove(watch.Id);
        }

        frames.Write(
            new WatchResponse
            {
                Header = store.Header(),
                WatchId = watch.Id,
                Canceled = true,
                CompactRevision = oldest.Value,
            });
    }

    /// <summary>
    /// Sends events in responses of complete revisions. A response with several revisions is limited to about
    /// <c>responseBytesMax</c>.
    /// </summary>
    private void Send(Watch watch, List<SharedEvent> events, Revision through, WatchResponseFrames frames)
    {
        watch.HasSent = true;
        var encoded = new byte[events.Count][];
        var start = 0;
        var whole = 0;
        var size = 0;
        var wholeSize = 0;
        for (var index = 0; index < encoded.Length; index++)
        {
            encoded[index] = events[index].Encoded(watch.WantsPrevious);
            size += encoded[index].Length;
            var isLastOfRevision = index + 1 == encoded.Length
                || events[index + 1].Change.Revision != events[index].Change.Revision;
            if (!isLastOfRevision) continue;
            if (size > responseBytesMax && whole > start)
            {
                SendRevisions(
                    watch, encoded.AsSpan(start..whole), wholeSize, events[whole - 1].Change.Revision, frames);
                start = whole;
                size -= wholeSize;
            }

            whole = index + 1;
            wholeSize = size;
        }

        SendRevisions(watch, encoded.AsSpan(start), size, through, frames);
    }

    private void SendRevisions(
        Watch watch, ReadOnlySpan<byte[]> events, int size, Revision through, WatchResponseFrames frames)
    {
        var header = store.Header(through);
        while (watch.AllowsFragments && size > responseBytesMax && events.Length > 1)
        {
            var count = 1;
            var part = events[0].Length;
            while (count < events.Length && part + events[count].Length <= responseBytesMax)
            {
                part += events[count++].Length;
            }

            if (count == events.Length) break;
            frames.Write(header, watch.Id, isFragment: true, events[..count], part);
            events = events[count..];
            size -= part;
        }

        frames.Write(header, watch.Id, isFragment: false, events, size);
    }

    /// <summary>
    /// Returns the progress notifications that are accurate now. Stream-wide progress requires all watches to be
    /// synced.
    /// </summary>
    private List<WatchResponse> Progress(Revision through)
    {
        var messages = new List<WatchResponse>();
        lock (_gate)
        {
            if (_isProgressDue)
            {
                _isProgressDue = false;
                foreach (var watch in _watches.Values.Where(watch => watch.WantsProgress))
                {
                    if (!watch.HasSent && watch.IsSyncedThrough(through)) messages.Add(Of(watch.Id));
                    watch.HasSent = false;
                }
            }

            if (_isProgressRequested && _watches.Values.All(watch => watch.IsSyncedThrough(through)))
            {
                _isProgressRequested = false;
                messages.Add(Of(-1));
            }
        }

        return messages;

        WatchResponse Of(long id) => new() { Header = store.Header(through), WatchId = id };
    }

    /// <summary>One item to write: a reply, or a watch's pending events.</summary>
    private readonly record struct Item(WatchResponse? Reply, Watch Watch, List<SharedEvent> Events, bool IsSynced);
}
