using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using ControlPlane.Api.Control;
using IndexBucket = System.Collections.Immutable.ImmutableSortedDictionary<
    ControlPlane.Api.Control.ObjectName, ControlPlane.Api.Resources.ResourceObject>;
using ObjectsByName =
    System.Collections.Immutable.ImmutableSortedDictionary<string, ControlPlane.Api.Resources.ResourceObject>;

namespace ControlPlane.Client.Informers;

/// <summary>
/// An immutable snapshot of the objects of one kind, or one query, at one revision. Any thread may hold it while the
/// informer advances, and snapshots share unchanged data. Objects are enumerated in ordinal order of namespace and
/// name.
/// </summary>
public sealed class ObjectCache
{
    // Cluster-scoped objects are stored under "", which is not a valid namespace name.
    private readonly IImmutableDictionary<string, ObjectsByName> _namespaces;
    private readonly ImmutableArray<ObjectIndex> _indexes;
    private readonly ImmutableArray<IImmutableDictionary<string, IndexBucket>> _buckets;

    private ObjectCache(
        IImmutableDictionary<string, ObjectsByName> namespaces,
        ImmutableArray<ObjectIndex> indexes,
        ImmutableArray<IImmutableDictionary<string, IndexBucket>> buckets,
        int count,
        long revision)
    {
        _namespaces = namespaces;
        _indexes = indexes;
        _buckets = buckets;
        Count = count;
        Revision = revision;
    }

    /// <summary>Creates an empty cache at revision 0.</summary>
    public static ObjectCache Empty(params ImmutableArray<ObjectIndex> indexes) => new(
        ImmutableSortedDictionary.Create<string, ObjectsByName>(StringComparer.Ordinal),
        indexes,
        [.. indexes.Select(_ => ImmutableDictionary.Create<string, IndexBucket>(StringComparer.Ordinal))],
        0,
        0);

    /// <summary>The number of objects.</summary>
    public int Count { get; }

    /// <summary>The total size of the objects' JSON.</summary>
    internal long SizeBytes { get; private init; }

    /// <summary>The revision of this snapshot.</summary>
    public long Revision { get; }

    public bool TryGet(ObjectName name, [NotNullWhen(true)] out ResourceObject? item)
    {
        item = null;
        return _namespaces.TryGetValue(name.Namespace ?? "", out var objects)
            && objects.TryGetValue(name.Name, out item);
    }

    /// <summary>Returns the object, or null if it is not in the cache.</summary>
    public ResourceObject? Get(string? @namespace, string name) =>
        TryGet(new(@namespace, name), out var item) ? item : null;

    /// <summary>Returns all objects.</summary>
    public IEnumerable<ResourceObject> All() => _namespaces.Values.SelectMany(objects => objects.Values);

    /// <summary>Returns the objects in one namespace.</summary>
    public IEnumerable<ResourceObject> InNamespace(string @namespace) =>
        _namespaces.TryGetValue(@namespace, out var objects) ? objects.Values : [];

    /// <summary>
    /// Returns the objects whose controller has this UID. Requires the <see cref="ObjectIndex.ControllerOwner"/> index.
    /// </summary>
    public IEnumerable<ResourceObject> OwnedBy(string ownerUid) => Indexed(ObjectIndex.ControllerOwner.Name, ownerUid);

    /// <summary>Returns the objects under a key of an index.</summary>
    /// <exception cref="ArgumentException">The cache has no such index.</exception>
    public IEnumerable<ResourceObject> Indexed(string index, string key)
    {
        for (var i = 0; i < _indexes.Length; i++)
        {
            if (_indexes[i].Name == index) return _buckets[i].TryGetValue(key, out var bucket) ? bucket.Values : [];
        }

        throw new ArgumentException($"this cache has no index \"{index}\"; it has:"
            + $" {string.Join(", ", _indexes.Select(known => known.Name))}", nameof(index));
    }

    /// <summary>
    /// Returns a cache with exactly these objects. It is built in bulk, because a list can have tens of thousands.
    /// </summary>
    internal ObjectCache Replace(IReadOnlyList<ResourceObject> items, long revision)
    {
        var namespaces = items
            .GroupBy(item => item.Namespace ?? "", StringComparer.Ordinal)
            .ToImmutableSortedDictionary(
                group => group.Key,
                group => group.ToImmutableSortedDictionary(item => item.Name, item => item, StringComparer.Ordinal),
                StringComparer.Ordinal);
        var buckets = _indexes.Select(index => items
            .SelectMany(item => index.KeysOf(item).Select(key => (key, item)))
            .GroupBy(pair => pair.key, pair => pair.item, StringComparer.Ordinal)
            .ToImmutableDictionary(
                group => group.Key,
                group => group.ToImmutableSortedDictionary(NameOf, item => item, NameOrder.Instance),
                StringComparer.Ordinal));
        return new(namespaces, _indexes, [.. buckets], items.Count, revision)
        {
            SizeBytes = items.Sum(item => (long)item.Content.Length),
        };
    }

    private static readonly ObjectsByName EmptyObjects =
        ImmutableSortedDictionary.Create<string, ResourceObject>(StringComparer.Ordinal);

    private static readonly IndexBucket EmptyBucket =
        ImmutableSortedDictionary.Create<ObjectName, ResourceObject>(NameOrder.Instance);

    private static ObjectName NameOf(ResourceObject item) => new(item.Namespace, item.Name);

    /// <summary>Builds the next snapshot from a batch of changes. Not thread-safe.</summary>
    internal sealed class Editor(ObjectCache before)
    {
        private readonly IndexEditor<string> _namespaces = new(before._namespaces, EmptyObjects);
        private readonly IndexEditor<ObjectName>[] _buckets =
            [.. before._buckets.Select(buckets => new IndexEditor<ObjectName>(buckets, EmptyBucket))];

        private int _count = before.Count;
        private long _sizeBytes = before.SizeBytes;

        /// <summary>Returns the object with the changes so far applied, or null.</summary>
        public ResourceObject? Get(string? @namespace, string name) =>
            _namespaces[@namespace ?? ""].GetValueOrDefault(name);

        public void Apply(CacheChange change)
        {
            var name = change.Name;
            var objects = _namespaces[change.Latest.Namespace ?? ""];
            if (change.New is null) objects.Remove(name.Name);
            else objects[name.Name] = change.New;
            _count += (change.IsAdded ? 1 : 0) - (change.IsDeleted ? 1 : 0);
            _sizeBytes += (change.New?.Content.Length ?? 0) - (change.Old?.Content.Length ?? 0);
            for (var i = 0; i < _buckets.Length; i++)
            {
                var keysOf = before._indexes[i].KeysOf;
                var keys = change.New is null ? [] : keysOf(change.New);
                foreach (var key in change.Old is null ? [] : keysOf(change.Old))
                {
                    if (!keys.Contains(key)) _buckets[i][key].Remove(name);
                }

                foreach (var key in keys) _buckets[i][key][name] = change.New!;
            }
        }

        public ObjectCache Finish(long revision) => new(
            _namespaces.Finish(), before._indexes, [.. _buckets.Select(buckets => buckets.Finish())], _count, revision)
        {
            SizeBytes = _sizeBytes,
        };
    }

    private sealed class NameOrder : IComparer<ObjectName>
    {
        public static readonly NameOrder Instance = new();

        public int Compare(ObjectName left, ObjectName right)
        {
            var byNamespace = string.CompareOrdinal(left.Namespace, right.Namespace);
            return byNamespace != 0 ? byNamespace : string.CompareOrdinal(left.Name, right.Name);
        }
    }
}
