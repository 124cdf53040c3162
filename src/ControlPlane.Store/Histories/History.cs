using ControlPlane.Store.Trees;
using ControlPlane.Store.Watches;

namespace ControlPlane.Store.Histories;

/// <summary>The bounded change history, used by the single writer. Readers use a <see cref="HistoryView"/>.</summary>
internal sealed class History(Revision floor, long bytesMax)
{
    /// <summary>
    /// The memory cost of one change, excluding the record it replaced: its slot (32 bytes) plus, for random key order,
    /// its share of the tree paths copied between retained base trees.
    /// </summary>
    private const long ChangeCostBytes = 240;

    /// <summary>
    /// The number of recent chunks that keep their base tree, so that reading a recent revision (as paginated lists do)
    /// undoes at most 256 changes.
    /// </summary>
    private const int RecentChunks = 32;

    /// <summary>
    /// The number of older chunks per group, of which only the first keeps its base tree. A read there undoes up to
    /// 16,384 changes (about 10 ms). In return, changes in random key order retain a third of the copies that one base
    /// per chunk would.
    /// </summary>
    private const int GroupChunks = 64;

    /// <summary>
    /// The maximum size of dropped chunks that the array may still reference before it is reallocated (1 MiB).
    /// Reallocating costs a few kilobytes.
    /// </summary>
    private const long DroppedBytesMax = 1 << 20;

    // Groups are dropped whole, so their size is limited too: 8 MiB of the default 256 MiB.
    private readonly long _groupBytesMax = bytesMax / 32;

    private readonly RebuiltTrees _rebuilt = new();
    private HistoryChunk[] _chunks = new HistoryChunk[16];
    private int _first;
    private int _end;
    private int _groupChunks;
    private long _groupBytes;
    private long _droppedBytes;
    private long _appendedBytes;

    /// <summary>The number of changes per chunk, unless one revision has more.</summary>
    public int ChunkCapacity { get; set; } = 256;

    /// <summary>The oldest readable revision.</summary>
    public Revision Floor { get; private set; } = floor;

    /// <summary>
    /// Changes at and below this revision are discarded. Equals the floor, or the revision before it if the floor was
    /// set by compaction instead of by dropping a chunk.
    /// </summary>
    public Revision ChangesFloor { get; private set; } = floor;

    /// <summary>The estimated memory that history would retain if nothing were archived.</summary>
    public long Bytes { get; private set; }

    public HistoryView View =>
        new(_chunks, _first, _end, _end > _first ? _chunks[_end - 1].Count : 0, Floor, ChangesFloor, _rebuilt);

    /// <summary>Appends the changes of one revision.</summary>
    /// <param name="before">The previous revision, whose tree and record sum are passed too.</param>
    /// <param name="sumAfter">The record sum after the changes.</param>
    public void Append(
        IReadOnlyList<Change> changes, Revision before, RecordTree treeBefore, ulong sumBefore, ulong sumAfter)
    {
        // A revision never spans chunks, so a chunk's base is always a complete revision. Groups are also limited by
        // size: 256 changes of 1 MiB would fill the whole budget.
        if (_end == _first || _groupBytes >= _groupBytesMax || !_chunks[_end - 1].HasCapacityFor(changes.Count))
        {
            AppendChunk(new HistoryChunk(treeBefore, Math.Max(ChunkCapacity, changes.Count))
            {
                BaseRevision = before,
                BaseSum = sumBefore,
                IsGroupStart = IsGroupDue(),
                BytesBefore = _appendedBytes,
            });
        }

        var chunk = _chunks[_end - 1];
        foreach (var change in changes)
        {
            var bytes = ChangeCostBytes + (change.Previous is null ? 0 : change.Previous.SizeBytes);
            chunk.Append(change, sumAfter, bytes);
            Bytes += bytes;
            _groupBytes += bytes;
            _appendedBytes += bytes;
        }

        // Never drop the current group, so that a watcher that keeps up is never compacted.
        while (Bytes > bytesMax && EndOfFirstGroup() is { } end)
        {
            DropTo(end);
            if (ChangesFloor < _chunks[_first].BaseRevision) ChangesFloor = _chunks[_first].BaseRevision;
            if (Floor < ChangesFloor) Floor = ChangesFloor;
        }
    }

    /// <summary>
    /// Discards changes below <paramref name="floor"/>. Keeps the changes of that revision itself, for watches that
    /// start there.
    /// </summary>
    public void Compact(Revision floor)
    {
        if (floor <= Floor) return;
        Floor = floor;
        ChangesFloor = new Revision(Math.Max(ChangesFloor.Value, floor.Value - 1));
        while (EndOfFirstGroup() is { } end && _chunks[end].BaseRevision <= ChangesFloor) DropTo(end);
        if (_end > _first && _chunks[_end - 1].LastRevision <= ChangesFloor) DropTo(_end);
    }

    /// <summary>Returns the start of the second group, or null if there is only one.</summary>
    private int? EndOfFirstGroup()
    {
        for (var index = _first + 1; index < _end; index++)
        {
            if (_chunks[index].IsGroupStart) return index;
        }

        return null;
    }

    private void AppendChunk(HistoryChunk chunk)
    {
        if (_end == _chunks.Length) Resize(Math.Max(16, 2 * (_end - _first)));
        if (chunk.IsGroupStart)
        {
            _groupChunks = 0;
            _groupBytes = 0;
        }

        _groupChunks++;
        _chunks[_end++] = chunk;
        var grown = _end - 1 - RecentChunks;
        if (grown >= _first && !_chunks[grown].IsGroupStart) _chunks[grown].ReleaseBase();
    }

    private bool IsGroupDue() => _end == _first || _groupChunks >= GroupChunks || _groupBytes >= _groupBytesMax;

    private void DropTo(int end)
    {
        _rebuilt.RemoveBelow(_chunks[end - 1].LastRevision.Next);
        for (; _first < end; _first++)
        {
            Bytes -= _chunks[_first].Bytes;
            _droppedBytes += _chunks[_first].Bytes;
        }

        // A reader may still use the slots of dropped chunks, so do not clear them. Copying to a new array releases
        // them.
        if (_droppedBytes >= DroppedBytesMax || (_first >= 16 && _first >= (_end - _first) / 8))
        {
            Resize(Math.Max(16, 2 * (_end - _first)));
        }
    }

    private void Resize(int capacity)
    {
        var chunks = new HistoryChunk[capacity];
        Array.Copy(_chunks, _first, chunks, 0, _end - _first);
        _end -= _first;
        _first = 0;
        _droppedBytes = 0;
        _chunks = chunks;
    }
}
