using System.Collections.Immutable;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Watches;

/// <summary>
/// A ring buffer of one resource's recent changes. The <c>WatchFeeds</c> loop is the only writer, and cursors read
/// without locks. A slot is valid only if it holds the expected sequence number, so a cursor that was lapped detects it
/// and falls back to the store's history.
/// </summary>
internal sealed class ResourceFeed(ResourceDescriptor resource, long startRevision)
{
    // Must be a power of two. 4,096 changes are about one second of a busy resource; slower watchers read the store's
    // history.
    private const int Capacity = 4096;

    // Each kind has a ring, which a team can fill. So large changes that the watchers have read get less of it.
    private const long LargeChangeBytesMin = 512 * 1024, LargeSizeBytesMax = 8 * 1024 * 1024;

    // Objects can be a megabyte each, so the ring is bounded by size too. A team can fill the rings of some 30 kinds.
    private static readonly long SizeBytesMax = Math.Clamp(ServerMemory.HeapBytes / 128, 4 << 20, 64 << 20);

    private readonly ObjectChange?[] _ring = new ObjectChange?[Capacity];
    private long _floorRevision = startRevision;
    private long _next;
    private bool _hasEnded;

    // Writer only: the sequence of the oldest change in the ring, and the ring's total size.
    private long _first;
    private long _sizeBytes;
    private long _largeSizeBytes;

    // Changes below this sequence have released their encodings.
    private long _released;
    private ImmutableArray<WatchCursor> _cursors = [];

    public ResourceDescriptor Resource => resource;

    // Writer only.
    private WatchBroadcaster Broadcaster => field ??= new WatchBroadcaster(() => _cursors);

    /// <summary>Every change above this revision is in the ring.</summary>
    public long FloorRevision => Volatile.Read(ref _floorRevision);

    /// <summary>The sequence the next change will get.</summary>
    public long NextSequence => Volatile.Read(ref _next);

    /// <summary>Serves the cursors that select one node. They are not added to the feed.</summary>
    public NodeInboxes Inboxes { get; } = new(startRevision);

    /// <summary>True once the CRD was changed or deleted. No more changes are appended.</summary>
    public bool HasEnded => Volatile.Read(ref _hasEnded);

    /// <summary>Ends the feed. Writer only.</summary>
    public void End()
    {
        Volatile.Write(ref _hasEnded, true);
        foreach (var cursor in _cursors) cursor.Wake();
    }

    /// <summary>Appends the changes of complete revisions. Writer only.</summary>
    public void Append(List<ObjectChange> changes)
    {
        var next = _next;
        foreach (var change in changes)
        {
            if (next - _first == Capacity) Evict();
            change.Sequence = next;
            Volatile.Write(ref _ring[next++ & (Capacity - 1)], change);
            _sizeBytes += change.SizeBytes;
            _largeSizeBytes += LargeSizeOf(change);
            while (_sizeBytes > SizeBytesMax) Evict();
        }

        var readByAll = _next;
        Volatile.Write(ref _next, next);
        Inboxes.Append(changes);
        var needsBroadcast = false;
        var hasLarge = changes.Exists(change => LargeSizeOf(change) > 0);
        foreach (var cursor in _cursors)
        {
            // An idle cursor must move on before a large change is evicted, or it would need old history.
            if (hasLarge) cursor.Wake();
            foreach (var change in changes)
            {
                if (!cursor.Selection.MayMatch(change)) continue;
                readByAll = Math.Min(readByAll, cursor.Passed);
                if (cursor.TryMarkDue()) needsBroadcast = true;
                else cursor.Wake();
                break;
            }
        }

        if (needsBroadcast) Broadcaster.Schedule();

        // Release encodings early. Otherwise they reach GC generation 2 and fragment it.
        for (_released = Math.Max(_released, _first); _released < readByAll; _released++)
        {
            At(_released)!.ReleaseEncodings();
        }

        while (_largeSizeBytes > LargeSizeBytesMax && _first < _released) Evict();
    }

    /// <summary>
    /// Evicts the changes up to a revision, so that a quiet kind does not keep its ring full for months. A cursor that
    /// still needs one is woken, and a later call evicts it. Writer only.
    /// </summary>
    public void ExpireThrough(long revision)
    {
        var expired = _first;
        while (expired < _next && At(expired)!.Revision <= revision) expired++;
        if (expired == _first) return;

        var readByAll = expired;
        foreach (var cursor in _cursors)
        {
            var passed = cursor.Passed;
            if (passed < expired) cursor.Wake();
            readByAll = Math.Min(readByAll, passed);
        }

        while (_first < readByAll) Evict();
    }

    /// <summary>
    /// Clears the ring because changes up to <paramref name="revision"/> were missed. Cursors fall back to the store's
    /// history, or find that it is compacted. Writer only.
    /// </summary>
    public void Reset(long revision)
    {
        Volatile.Write(ref _floorRevision, revision);
        Array.Clear(_ring);
        // Skip a whole ring's worth of sequences, so that no cursor's position looks valid.
        Volatile.Write(ref _next, _next + Capacity);
        _first = _next;
        _sizeBytes = 0;
        _largeSizeBytes = 0;
        Inboxes.Reset(revision);
        foreach (var cursor in _cursors) cursor.Wake();
    }

    /// <summary>
    /// Returns the change at a sequence below <see cref="NextSequence"/>, or null if it was overwritten.
    /// </summary>
    public ObjectChange? At(long sequence)
    {
        var change = Volatile.Read(ref _ring[sequence & (Capacity - 1)]);
        return change?.Sequence == sequence ? change : null;
    }

    /// <summary>
    /// Returns the sequence of the first change after a revision, or null if the ring no longer covers it.
    /// </summary>
    public long? FirstAfter(long revision)
    {
        var high = NextSequence;
        var low = Math.Max(0, high - Capacity);
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            // An overwritten slot is older than the target. The floor check below detects a ring that advanced during
            // the search.
            if (At(middle) is { } change && change.Revision > revision) high = middle;
            else low = middle + 1;
        }

        return FloorRevision <= revision ? low : null;
    }

    private static int LargeSizeOf(ObjectChange change) =>
        change.SizeBytes >= LargeChangeBytesMin ? change.SizeBytes : 0;

    private void Evict()
    {
        ref var slot = ref _ring[_first++ & (Capacity - 1)];
        Volatile.Write(ref _floorRevision, slot!.Revision);
        _sizeBytes -= slot.SizeBytes;
        _largeSizeBytes -= LargeSizeOf(slot);
        Volatile.Write(ref slot, null);
    }

    public void Add(WatchCursor cursor) =>
        ImmutableInterlocked.Update(ref _cursors, (all, added) => all.Add(added), cursor);

    public void Remove(WatchCursor cursor) =>
        ImmutableInterlocked.Update(ref _cursors, (all, removed) => all.Remove(removed), cursor);
}
