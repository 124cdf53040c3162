using ControlPlane.Store.Trees;
using ControlPlane.Store.Watches;

namespace ControlPlane.Store.Histories;

/// <summary>
/// A sequence of complete revisions. The single writer appends only past the part that readers can see. Once a later
/// chunk exists, the changes are immutable and can be archived.
/// </summary>
public sealed class HistoryChunk
{
    // Limits what a reader must load for one archived change.
    private const long DataBytesMax = 1 << 20;

    private volatile HistorySlot[]? _slots;
    private volatile IArchivedChunk? _archived;
    private volatile Base? _base;
    private long _dataBytes;

    /// <param name="baseTree">The state before the first change.</param>
    /// <param name="capacity">The maximum number of changes.</param>
    internal HistoryChunk(RecordTree baseTree, int capacity)
    {
        _base = new Base(baseTree);
        _slots = new HistorySlot[capacity];
    }

    /// <summary>The revision of the last change. Readers may use it only once a later chunk exists.</summary>
    public Revision LastRevision { get; private set; }

    /// <summary>The changes of a complete chunk that is not yet archived.</summary>
    public ReadOnlyMemory<HistorySlot> Slots => _slots.AsMemory(0, Count);

    /// <summary>The revision before the first change.</summary>
    internal Revision BaseRevision { get; init; }

    /// <summary>The record sum before the first change.</summary>
    internal ulong BaseSum { get; init; }

    /// <summary>True if the base tree is kept until the chunk is archived.</summary>
    internal bool IsGroupStart { get; init; }

    /// <summary>The sum of <see cref="Bytes"/> over all earlier chunks, including dropped ones.</summary>
    internal long BytesBefore { get; init; }

    /// <summary>The number of changes. Readers may use it only once a later chunk exists.</summary>
    internal int Count { get; private set; }

    /// <summary>The memory that the chunk retains until it is archived. For the writer only.</summary>
    internal long Bytes { get; private set; }

    internal bool IsArchived => _slots is null;

    /// <summary>The state before the first change, or null if it was released.</summary>
    internal RecordTree? BaseTree => _base?.Tree;

    /// <summary>Replaces <see cref="Slots"/> with an equal copy, in all views. Thread-safe.</summary>
    public void MoveTo(IArchivedChunk archived)
    {
        _archived = archived;
        _slots = null;
        ReleaseBase();
    }

    /// <summary>Returns the index of the first change whose revision is above <paramref name="revision"/>.</summary>
    internal static int FirstAfter(ReadOnlySpan<HistorySlot> slots, Revision revision)
    {
        int low = 0, high = slots.Length;
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (slots[middle].Revision <= revision) low = middle + 1;
            else high = middle;
        }

        return low;
    }

    /// <inheritdoc cref="IArchivedChunk.Load"/>
    internal HistorySlot[]? Load() => _slots ?? _archived!.Load();

    internal bool HasCapacityFor(int count) => _slots!.Length - Count >= count && _dataBytes < DataBytesMax;

    internal void Append(Change change, ulong sumAfterRevision, long bytes)
    {
        _slots![Count] = new HistorySlot(change.Revision, sumAfterRevision, change.Current, change.Previous);
        Count++;
        Bytes += bytes;
        LastRevision = change.Revision;
        _dataBytes += (change.Current?.DataBytes ?? 0) + (change.Previous?.DataBytes ?? 0);
    }

    /// <summary>Releases the base tree. Readers that already hold it are unaffected.</summary>
    internal void ReleaseBase() => _base = null;

    private sealed record Base(RecordTree Tree);
}
