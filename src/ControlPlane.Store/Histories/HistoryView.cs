using ControlPlane.Store.Trees;
using ControlPlane.Store.Watches;

namespace ControlPlane.Store.Histories;

/// <summary>
/// A point-in-time view of the change history. It shares its arrays with the writer, which writes only past the end of
/// this view.
/// </summary>
internal readonly struct HistoryView(
    HistoryChunk[] chunks, int first, int end, int lastCount, Revision floor, Revision changesFloor,
    RebuiltTrees rebuilt)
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
    /// revision. Returns null if archived changes are lost.
    /// </summary>
    /// <param name="latest">The state after the last change of this view.</param>
    public (RecordTree Tree, HistoryView History, ulong RecordSum)? At(Revision revision, RecordTree latest)
    {
        var index = ChunkOf(revision);
        if (!TryLoad(index, out var slots) || TreeAfter(index, latest) is not { } tree) return null;
        var count = HistoryChunk.FirstAfter(slots, revision);
        return (
            Undo(tree, slots[count..], revision),
            new HistoryView(_chunks, _first, index + 1, count, Floor, ChangesFloor, rebuilt),
            count == 0 ? _chunks[index].BaseSum : slots[count - 1].SumAfter);
    }

    public bool NeedsRebuildAt(Revision revision) => ChunkOf(revision) + 1 is var next && next < _end
        && _chunks[next].IsArchived && rebuilt.Find(_chunks[next].BaseRevision) is null;

    /// <summary>Returns the next chunk that enough later history follows, or null.</summary>
    public HistoryChunk? NextToArchive(Revision after, long residentBytes)
    {
        if (IsEmpty) return null;
        var index = ChunkOf(after);
        // Revisions can be skipped between two chunks.
        if (index < _end - 1 && _chunks[index].IsArchived) index++;
        return index < _end - 1 && _chunks[_end - 1].BytesBefore - _chunks[index + 1].BytesBefore >= residentBytes
            ? _chunks[index]
            : null;
    }

    /// <summary>
    /// Returns the changes after <paramref name="after"/>, which must be at or above <c>ChangesFloor</c>. Returns
    /// complete revisions, at least one, until <paramref name="limit"/> is reached.
    /// </summary>
    public ChangesOutcome Read(Revision after, int limit, Revision latest)
    {
        var changes = new List<Change>();
        for (var index = ChunkOf(after); index < _end; index++)
        {
            if (!TryLoad(index, out var slots)) return new ChangesOutcome.Compacted(_chunks[index].LastRevision);
            foreach (ref readonly var slot in slots[HistoryChunk.FirstAfter(slots, after)..])
            {
                if (changes.Count >= limit && changes.Count > 0 && slot.Revision != changes[^1].Revision)
                {
                    return new ChangesOutcome.Read(changes, changes[^1].Revision);
                }

                changes.Add(slot.ToChange());
            }

            // Loaded records are copies, so a limit of a thousand large changes would take gigabytes.
            if (changes.Count > 0 && index < _end - 1 && _chunks[index].IsArchived)
            {
                return new ChangesOutcome.Read(changes, changes[^1].Revision);
            }
        }

        return new ChangesOutcome.Read(changes, latest);
    }

    /// <summary>Undoes changes on the way back to <paramref name="target"/>. The tree is valid only there.</summary>
    private static RecordTree Undo(RecordTree tree, ReadOnlySpan<HistorySlot> slots, Revision target)
    {
        for (var i = slots.Length - 1; i >= 0; i--)
        {
            // A record from after the target is skipped, because an earlier change of its key is undone too.
            if (slots[i].Previous is not { } previous) tree = tree.Remove(slots[i].Current!.Key.Span, out _);
            else if (previous.Modified <= target) tree = tree.Put(previous, out _);
        }

        return tree;
    }

    /// <summary>Rebuilds the state after a chunk from the nearest later tree. Null if changes are lost.</summary>
    private RecordTree? TreeAfter(int index, RecordTree latest)
    {
        var next = index + 1;
        var tree = latest;
        for (; next < _end; next++)
        {
            if ((_chunks[next].BaseTree ?? rebuilt.Find(_chunks[next].BaseRevision)) is not { } known) continue;
            tree = known;
            break;
        }

        if (next == index + 1) return tree;
        var target = _chunks[index + 1].BaseRevision;
        while (--next > index)
        {
            if (!TryLoad(next, out var slots)) return null;
            tree = Undo(tree, slots, target);
        }

        if (_chunks[index + 1].IsArchived) rebuilt.Add(target, tree);
        return tree;
    }

    private bool TryLoad(int index, out ReadOnlySpan<HistorySlot> slots)
    {
        var loaded = _chunks[index].Load();
        slots = loaded is null ? default : loaded.AsSpan(0, index == _end - 1 ? _lastCount : _chunks[index].Count);
        return loaded is not null;
    }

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
