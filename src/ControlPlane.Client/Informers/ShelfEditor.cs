using System.Collections.Immutable;
using ControlPlane.Api.Resources;

namespace ControlPlane.Client.Informers;

/// <summary>
/// Applies a batch of changes to an immutable index, which maps each key to a sorted bucket of objects. Builders copy
/// each tree path only once per batch. Not thread-safe.
/// </summary>
/// <param name="empty">The initial bucket for a new key.</param>
internal sealed class ShelfEditor<TName>(
    IImmutableDictionary<string, ImmutableSortedDictionary<TName, ResourceObject>> shelves,
    ImmutableSortedDictionary<TName, ResourceObject> empty) where TName : notnull
{
    private Dictionary<string, ImmutableSortedDictionary<TName, ResourceObject>.Builder>? _open;

    /// <summary>The mutable bucket for a key.</summary>
    public ImmutableSortedDictionary<TName, ResourceObject>.Builder this[string key]
    {
        get
        {
            _open ??= new(StringComparer.Ordinal);
            if (_open.TryGetValue(key, out var shelf)) return shelf;
            return _open[key] = (shelves.TryGetValue(key, out var before) ? before : empty).ToBuilder();
        }
    }

    /// <summary>Returns the updated index, without buckets that became empty.</summary>
    public IImmutableDictionary<string, ImmutableSortedDictionary<TName, ResourceObject>> Finish()
    {
        if (_open is null) return shelves;
        var filled = shelves.SetItems(_open.Where(shelf => shelf.Value.Count > 0)
            .Select(shelf => KeyValuePair.Create(shelf.Key, shelf.Value.ToImmutable())));
        return filled.RemoveRange(_open.Where(shelf => shelf.Value.Count == 0).Select(shelf => shelf.Key));
    }
}
