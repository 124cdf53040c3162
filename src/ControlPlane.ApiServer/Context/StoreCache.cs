using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Context;

/// <summary>
/// A value computed from all objects of some resources, such as an index of roles. It is rebuilt on the first use after
/// one of them changes, and otherwise costs a few comparisons. Thread-safe.
/// </summary>
internal sealed class StoreCache<T>
{
    private readonly PipelineContext _context;
    private readonly byte[][] _prefixes;
    private readonly ChangeTracker.Subscription _changes;
    private readonly Func<StoreView, T> _build;
    private readonly Lock _building = new();
    private volatile Entry? _entry;

    /// <param name="build">Must read only the given resources. Never called concurrently.</param>
    public StoreCache(PipelineContext context, IEnumerable<ResourceDescriptor> resources, Func<StoreView, T> build)
    {
        _context = context;
        _build = build;
        _prefixes = [.. resources.Select(resource => ObjectKeys.Prefix(resource, null))];
        _changes = context.Changes.Subscribe(_prefixes);
    }

    /// <summary>The value at this server's latest revision.</summary>
    public T Latest => At(_context.Store.Latest);

    /// <summary>Returns the value at a view's revision or a later one.</summary>
    public T At(StoreView view)
    {
        _context.Changes.Advance(view);
        if (_entry is { } current && current.Revision >= _changes.ChangedAt) return current.Value;
        lock (_building)
        {
            // The subscription may have been added after the tracker passed the view, so read the latest state.
            var latest = _context.Store.Latest;
            if (latest.Revision < view.Revision) latest = view;
            var entry = _entry;
            if (entry is not null && entry.Revision >= latest.Revision.Value) return entry.Value;
            var version = VersionOf(latest);
            var value = entry is not null && entry.Version == version ? entry.Value : _build(latest);
            _entry = new(value, latest.Revision.Value, version);
            return value;
        }
    }

    // A create or an update raises the newest revision, and a delete without either lowers the count.
    private (long Count, long Newest) VersionOf(StoreView view)
    {
        var count = 0L;
        var newest = 0L;
        foreach (var prefix in _prefixes)
        {
            foreach (var record in view.Range(prefix, ObjectKeys.EndOf(prefix)))
            {
                count += 1;
                newest = Math.Max(newest, record.Modified.Value);
            }
        }

        return (count, newest);
    }

    private sealed record Entry(T Value, long Revision, (long Count, long Newest) Version);
}
