using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// Reduces pending changes to the latest state of each object, in revision order. A client that keeps up sees every
/// change; a slow one sees only the newest state of each object.
/// </summary>
/// <param name="isResumed">
/// Whether the client resumed. Its last connection may have broken within a batch, so it may have an object that did
/// not exist at its revision, and must receive every deletion.
/// </param>
internal sealed class Coalescer(bool isResumed = false)
{
    private readonly List<SelectedChange?> _inOrder = [];
    private readonly Dictionary<(string? Namespace, string Name), int> _indexes = [];

    /// <summary>The number of changes since the last drain.</summary>
    public int Count => _inOrder.Count;

    public void Add(SelectedChange change)
    {
        var key = (change.Change.Namespace, change.Change.Name);
        if (_indexes.TryGetValue(key, out var index) && _inOrder[index] is { } earlier)
        {
            _inOrder[index] = null;
            // The object was created and deleted before the client saw it, so drop both events.
            if (!isResumed && earlier.Type == WatchEventType.Added && change.Type == WatchEventType.Deleted)
            {
                _indexes.Remove(key);
                return;
            }

            change = change with { Type = Combine(earlier.Type, change.Type) };
        }

        _indexes[key] = _inOrder.Count;
        _inOrder.Add(change);
    }

    /// <summary>Removes and returns all pending changes.</summary>
    public List<SelectedChange> Drain()
    {
        var kept = new List<SelectedChange>(_indexes.Count);
        foreach (var change in _inOrder)
        {
            if (change is { } latest) kept.Add(latest);
        }

        _inOrder.Clear();
        _indexes.Clear();
        return kept;
    }

    private static WatchEventType Combine(WatchEventType earlier, WatchEventType later) => (earlier, later) switch
    {
        (WatchEventType.Added, WatchEventType.Modified) => WatchEventType.Added,
        // To a client that has the old object, a delete followed by a create is a modification.
        (WatchEventType.Deleted, WatchEventType.Added) => WatchEventType.Modified,
        _ => later,
    };
}
