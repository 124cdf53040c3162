using System.Collections.Immutable;
using ControlPlane.Api.Resources;

namespace ControlPlane.ApiServer.Watches;

/// <summary>The latest changes of one kind, in a ring. One writer (the hub's loop), any number of cursors that read
/// without locks: a slot is trusted only when it holds the sequence that was looked for, so an overtaken cursor notices
/// and goes on from the store's own history.</summary>
internal sealed class ResourceFeed(ResourceDescriptor resource, long startRevision)
{
    // A power of two. 4,096 changes are about a second of a busy kind; who is further behind reads the store's history
    // instead.
    private const int Capacity = 4096;

    // Objects may have a megabyte each; the ring then keeps as many as fit. Thousands of ordinary ones do.
    private const long SizeBytesMax = 64 * 1024 * 1024;

    private readonly ObjectChange?[] _ring = new ObjectChange?[Capacity];
    private long _floorRevision = startRevision;
    private long _next;
    private bool _hasEnded;

    // Only the hub's loop uses these: the sequence of the oldest change in the ring, and what all of them hold.
    private long _first;
    private long _sizeBytes;

    // The changes below this sequence have let go of their forms.
    private long _forgotten;
    private ImmutableArray<WatchCursor> _cursors = [];

    public ResourceDescriptor Resource => resource;

    /// <summary>Every change above this revision is in the ring.</summary>
    public long FloorRevision => Volatile.Read(ref _floorRevision);

    /// <summary>The sequence the next change will get.</summary>
    public long NextSequence => Volatile.Read(ref _next);

    public int CursorCount => _cursors.Length;

    /// <summary>The kind was defined anew or is gone: what is in the ring is all that comes.</summary>
    public bool HasEnded => Volatile.Read(ref _hasEnded);

    /// <summary>No more changes come. Only the hub's loop calls this.</summary>
    public void End()
    {
        Volatile.Write(ref _hasEnded, true);
        foreach (var cursor in _cursors) cursor.Wake();
    }

    /// <summary>Adds the changes of whole revisions. Only the hub's loop calls this.</summary>
    public void Append(List<ObjectChange> changes)
    {
        var next = _next;
        foreach (var change in changes)
        {
            if (next - _first == Capacity) Evict();
            change.Sequence = next;
            Volatile.Write(ref _ring[next++ & (Capacity - 1)], change);
            _sizeBytes += change.SizeBytes;
            while (_sizeBytes > SizeBytesMax) Evict();
        }

        var readByAll = _next;
        Volatile.Write(ref _next, next);
        foreach (var cursor in _cursors)
        {
            foreach (var change in changes)
            {
                if (!cursor.Selection.MayConcern(change)) continue;
                readByAll = Math.Min(readByAll, cursor.Passed);
                cursor.Wake();
                break;
            }
        }

        // Forms that lived as long as the ring would reach the collector's oldest generation, and leave holes there.
        for (_forgotten = Math.Max(_forgotten, _first); _forgotten < readByAll; _forgotten++)
        {
            At(_forgotten)!.ForgetForms();
        }
    }

    /// <summary>Forgets everything: changes up to <paramref name="revision"/> were missed. Cursors find their own way
    /// through the store's history, or learn there that it is gone. Only the hub's loop calls this.</summary>
    public void Reset(long revision)
    {
        Volatile.Write(ref _floorRevision, revision);
        Array.Clear(_ring);
        // A jump over the whole ring: no cursor's position can look current.
        Volatile.Write(ref _next, _next + Capacity);
        (_first, _sizeBytes) = (_next, 0);
        foreach (var cursor in _cursors) cursor.Wake();
    }

    /// <summary>The change at a sequence below <see cref="NextSequence"/>; null when it has been overwritten.</summary>
    public ObjectChange? At(long sequence)
    {
        var change = Volatile.Read(ref _ring[sequence & (Capacity - 1)]);
        return change?.Sequence == sequence ? change : null;
    }

    /// <summary>The sequence of the first change above a revision; null when the ring no longer reaches back that
    /// far.</summary>
    public long? FirstAfter(long revision)
    {
        var high = NextSequence;
        var low = Math.Max(0, high - Capacity);
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            // An overwritten slot is older than anything sought; the check of the floor below catches a ring that moved
            // past us.
            if (At(middle) is { } change && change.Revision > revision) high = middle;
            else low = middle + 1;
        }

        return FloorRevision <= revision ? low : null;
    }

    private void Evict()
    {
        ref var slot = ref _ring[_first++ & (Capacity - 1)];
        Volatile.Write(ref _floorRevision, slot!.Revision);
        _sizeBytes -= slot.SizeBytes;
        Volatile.Write(ref slot, null);
    }

    public void Add(WatchCursor cursor) =>
        ImmutableInterlocked.Update(ref _cursors, (all, added) => all.Add(added), cursor);

    public void Remove(WatchCursor cursor) =>
        ImmutableInterlocked.Update(ref _cursors, (all, removed) => all.Remove(removed), cursor);
}
