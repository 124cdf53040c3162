using ControlPlane.Store.Trees;
using ControlPlane.Store.Watches;

namespace ControlPlane.Store.Histories;

/// <summary>
/// A sequence of complete revisions and the state just before them. The single writer appends only past the part that
/// readers can see.
/// </summary>
/// <param name="baseRevision">The revision of <paramref name="baseTree"/>. All changes in the chunk are later.</param>
/// <param name="baseTree">The state before the first change.</param>
/// <param name="baseSum">The record sum of that state.</param>
/// <param name="capacity">The maximum number of changes.</param>
/// <param name="isGroupStart">True if the base tree is never released.</param>
internal sealed class HistoryChunk(
    Revision baseRevision, RecordTree baseTree, ulong baseSum, int capacity, bool isGroupStart)
{
    /// <summary>The default number of changes per chunk.</summary>
    public const int DefaultCapacity = 256;

    private readonly Slot[] _slots = new Slot[capacity];
    private volatile Base? _base = new(baseTree);

    public Revision BaseRevision { get; } = baseRevision;

    public ulong BaseSum { get; } = baseSum;

    public bool IsGroupStart { get; } = isGroupStart;

    /// <summary>The number of changes. Readers may use it only once a later chunk exists.</summary>
    public int Count { get; private set; }

    /// <summary>The memory that the chunk retains in addition to the live state. For the writer only.</summary>
    public long Bytes { get; private set; }

    public Revision this[int index] => _slots[index].Revision;

    public bool HasCapacityFor(int count) => _slots.Length - Count >= count;

    public Change ChangeAt(int index)
    {
        ref var slot = ref _slots[index];
        return new Change(slot.Revision, (slot.Current ?? slot.Previous)!.Key, slot.Current, slot.Previous);
    }

    /// <summary>Returns the record sum after the revision whose last change is at <paramref name="index"/>.</summary>
    public ulong SumAfter(int index) => _slots[index].SumAfter;

    public void Append(Change change, ulong sumAfterRevision, long bytes)
    {
        _slots[Count] = new Slot(change.Revision, sumAfterRevision, change.Current, change.Previous);
        Count++;
        Bytes += bytes;
    }

    /// <summary>
    /// Gets the state before the first change. Returns false if it was released and must be rebuilt from an earlier
    /// chunk.
    /// </summary>
    public bool TryGetBase(out RecordTree tree)
    {
        var kept = _base;
        tree = kept is null ? default : kept.Tree;
        return kept is not null;
    }

    /// <summary>Releases the base tree. Readers that already hold it are unaffected.</summary>
    public void ReleaseBase() => _base = null;

    /// <summary>Replays the first <paramref name="count"/> changes on the given base tree.</summary>
    public RecordTree Replay(RecordTree tree, int count)
    {
        foreach (ref readonly var slot in _slots.AsSpan(0, count))
            tree = slot.Current is { } current ? tree.Put(current, out _) : tree.Remove(slot.Previous!.Key.Span, out _);
        return tree;
    }

    /// <summary>
    /// Returns the index of the first of <paramref name="count"/> changes whose revision is above
    /// <paramref name="revision"/>.
    /// </summary>
    public int FirstAfter(Revision revision, int count)
    {
        int low = 0, high = count;
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (_slots[middle].Revision <= revision) low = middle + 1;
            else high = middle;
        }

        return low;
    }

    private sealed record Base(RecordTree Tree);

    // A change stored inline, without an allocation, because most changes are never read again.
    private readonly record struct Slot(Revision Revision, ulong SumAfter, Record? Current, Record? Previous);
}
