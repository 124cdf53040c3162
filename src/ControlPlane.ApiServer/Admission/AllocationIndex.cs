using System.Runtime.InteropServices;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using ControlPlane.Store.Trees;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Counts how often the objects of a resource hold each address or port (ADR 154). Unlike a
/// <see cref="ResourceIndex"/>, it does not read the changes of other resources. Not thread-safe.
/// </summary>
internal sealed class AllocationIndex<T>(ResourceDescriptor resource, Func<Record, IEnumerable<T>> heldBy)
    where T : notnull
{
    private readonly byte[] _start = ObjectKeys.Prefix(resource, null);
    private readonly Dictionary<T, int> _counts = [];
    private RangeSlice? _slice;

    public int CountOf(T value) => _counts.GetValueOrDefault(value);

    /// <summary>Makes the counts those of a view, which may be older than the previous one.</summary>
    public void MoveTo(StoreView view)
    {
        // Unset meanwhile, so that the counts are rebuilt after an exception.
        var before = _slice;
        _slice = null;
        if (before is null) _counts.Clear();
        var slice = view.Slice(_start, ObjectKeys.EndOf(_start));
        foreach (var (removed, added) in slice.ChangesFrom(before ?? RangeSlice.Empty))
        {
            if (removed is not null) Add(removed, -1);
            if (added is not null) Add(added, 1);
        }

        _slice = slice;
    }

    /// <summary>Returns the comparison which guarantees that what is free in a view is still free at commit.</summary>
    public Compare UnchangedSince(StoreView view) =>
        new Compare.ModifiedRevision(_start, Comparison.Less, view.Revision.Next) { End = ObjectKeys.EndOf(_start) };

    private void Add(Record record, int delta)
    {
        foreach (var value in heldBy(record))
        {
            if ((CollectionsMarshal.GetValueRefOrAddDefault(_counts, value, out _) += delta) != 0) continue;
            _counts.Remove(value);
        }
    }
}
