namespace ControlPlane.Agent.Running;

/// <summary>A dictionary behind a lock, for one entry a pod: an agent may hold a million. Any thread.</summary>
/// <remarks>Its entries lie in one array, in the order of their coming. A <c>ConcurrentDictionary</c> makes an object
/// for each, and leads the garbage collector through the pods in random order.</remarks>
internal sealed class LockedMap<TKey, TValue> where TKey : notnull where TValue : class
{
    private readonly Lock _lock = new();
    private readonly Dictionary<TKey, TValue> _values = [];

    public int Count
    {
        get { lock (_lock) return _values.Count; }
    }

    /// <summary>A copy of the values.</summary>
    public List<TValue> All()
    {
        lock (_lock) return [.. _values.Values];
    }

    public TValue? Find(TKey key)
    {
        lock (_lock) return _values.GetValueOrDefault(key);
    }

    /// <summary>The value of the key: this one, unless another was there before.</summary>
    public TValue FindOrAdd(TKey key, TValue value)
    {
        lock (_lock) return _values.TryAdd(key, value) ? value : _values[key];
    }

    public void Set(TKey key, TValue value)
    {
        lock (_lock) _values[key] = value;
    }

    public void Remove(TKey key)
    {
        lock (_lock) _values.Remove(key);
    }

    /// <summary>Removes the key if it has this value.</summary>
    public bool TryRemove(TKey key, TValue value)
    {
        lock (_lock) return _values.GetValueOrDefault(key) == value && _values.Remove(key);
    }
}
