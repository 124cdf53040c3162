using ControlPlane.Store.Trees;
using ControlPlane.Store.Watches;

namespace ControlPlane.Store.Histories;

/// <summary>
/// A point-in-time view of the change history. It shares its arrays with the writer, which writes only past the end of
/// this view.
/// </summary>
internal readonly struct HistoryView(
    HistoryChunk[] chunks, int first, int end, int lastCount, Revision floor, Revision changesFloor)
{
    private readonly HistoryChunk[] _chunks = chunks;
    private readonly int _first = first;
    private readonly int _end = end;
    private readonly int _lastCount = lastCount;

    /// <summary>The oldest readable revision.</summary>
    public Revision Floor { get; } = floor;

    /// <summary>Changes at and below this revision are discarded.</summary>
    public Revision ChangesFloor { get; } = changesFloor;

    /// <summary>True if nothing changed between the floor and the latest revision.</summary>
    public bool IsEmpty => _first == _end;

    /// <summary>
    /// Returns the state at <paramref name="revision"/>, which must be at or above the floor and below the latest
    /// revision.
    /// </summary>
    /// <param name="history">The history as of that revision.</param>
    /// <param name="recordSum">The record sum at that revision.</param>
    public RecordTree TreeAt(Revision revision, out HistoryView history, out ulong recordSum)
    {
        var index = ChunkOf(revision);
        var chunk = _chunks[index];
        var count = chunk.FirstAfter(revision, CountOf(index));
        history = new HistoryView(_chunks, _first, index + 1, count, Floor, ChangesFloor);
        recordSum = count == 0 ? chunk.BaseSum : chunk.SumAfter(count - 1);

        // The first chunk of a view always has its base tree. Later ones may have released theirs, even concurrently.
        var start = index;
        RecordTree tree;
        while (!_chunks[start].TryGetBase(out tree)) start--;
        for (; start < index; start++) tree = _chunks[start].Replay(tree, _chunks[start].Count);
        return chunk.Replay(tree, count);
    }

    /// <summary>
    /// Returns the changes after <paramref name="after"/>, which must be at or above <c>ChangesFloor</c>. Returns
    /// complete revisions, at least one, until <paramref name="limit"/> is reached.
    /// </summary>
    public List<Change> Read(Revision after, int limit, out bool reachedEnd)
    {
        var changes = new List<Change>();
        reachedEnd = true;
        if (_end == _first) return changes;
        for (var index = ChunkOf(after); index < _end; index++)
        {
            var chunk = _chunks[index];
            var count = CountOf(index);
            for (var slot = chunk.FirstAfter(after, count); slot < count; slot++)
            {
                if (changes.Count >= limit && changes.Count > 0 && chunk[slot] != changes[^1].Revision)
                {
                    reachedEnd = false;
                    return changes;
                }

                changes.Add(chunk.ChangeAt(slot));
            }
        }

        return changes;
    }

    private int CountOf(int index) => index == _end - 1 ? _lastCount : _chunks[index].Count;

    /// <summary>Returns the last chunk whose base is at or below <paramref name="revision"/>.</summary>
    private int ChunkOf(Revision revision)
    {
        int low = _first + 1, high = _end - 1;
        while (low <= high)
        {
            var middle = (low + high) >>> 1;
            if (_chunks[middle].BaseRevision <= revision) low = middle + 1;
            else high = middle - 1;
        }

        return low - 1;
    }
}
