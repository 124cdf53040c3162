using System.Collections.Immutable;
using ControlPlane.Api.Resources;

namespace ControlPlane.Client.Informers;

/// <summary>Changes an immutable map of shelves, each a sorted set of objects. A path in a shelf is copied at its
/// first change only, so the changes of a burst share their copies. One caller.</summary>
/// <param name="empty">The shelf that a new key begins with.</param>
internal sealed class ShelfEditor<TName>(
    IImmutableDictionary<string, ImmutableSortedDictionary<TName, ResourceObject>> shelves,
    ImmutableSortedDictionary<TName, ResourceObject> empty) where TName : notnull
{
    private Dictionary<string, ImmutableSortedDictionary<TName, ResourceObject>.Builder>? _open;

    /// <summary>The shelf of a key, to read and to change.</summary>
    public ImmutableSortedDictionary<TName, ResourceObject>.Builder this[string key]
    {
        get
        {
            _open ??= new(StringComparer.Ordinal);
            if (_open.TryGetValue(key, out var shelf)) return shelf;
            return _open[key] = (shelves.TryGetValue(key, out var before) ? before : empty).ToBuilder();
        }
    }

    /// <summary>The map with all changes, without shelves that became empty.</summary>
    public IImmutableDictionary<string, ImmutableSortedDictionary<TName, ResourceObject>> Finish()
    {
        if (_open is null) return shelves;
        var filled = shelves.SetItems(_open.Where(shelf => shelf.Value.Count > 0)
            .Select(shelf => KeyValuePair.Create(shelf.Key, shelf.Value.ToImmutable())));
        return filled.RemoveRange(_open.Where(shelf => shelf.Value.Count == 0).Select(shelf => shelf.Key));
    }
}
