using System.Collections.Immutable;

namespace ControlPlane.Client.Informers;

/// <summary>
/// Applies a batch of changes to an immutable index, which maps each key to a sorted bucket of objects. Builders copy
/// each tree path only once per batch. Not thread-safe.
/// </summary>
/// <param name="empty">The initial bucket for a new key.</param>
internal sealed class IndexEditor<TName>(
    IImmutableDictionary<string, ImmutableSortedDictionary<TName, ResourceObject>> buckets,
    ImmutableSortedDictionary<TName, ResourceObject> empty) where TName : notnull
{
    private Dictionary<string, ImmutableSortedDictionary<TName, ResourceObject>.Builder>? _builders;

    /// <summary>The mutable bucket for a key.</summary>
    public ImmutableSortedDictionary<TName, ResourceObject>.Builder this[string key]
    {
        get
        {
            _builders ??= new(StringComparer.Ordinal);
            if (_builders.TryGetValue(key, out var bucket)) return bucket;
            return _builders[key] = (buckets.TryGetValue(key, out var before) ? before : empty).ToBuilder();
        }
    }

    /// <summary>Returns the updated index, without buckets that became empty.</summary>
    public IImmutableDictionary<string, ImmutableSortedDictionary<TName, ResourceObject>> Finish()
    {
        if (_builders is null) return buckets;
        var filled = buckets.SetItems(_builders.Where(bucket => bucket.Value.Count > 0)
            .Select(bucket => KeyValuePair.Create(bucket.Key, bucket.Value.ToImmutable())));
        return filled.RemoveRange(_builders.Where(bucket => bucket.Value.Count == 0).Select(bucket => bucket.Key));
    }
}
