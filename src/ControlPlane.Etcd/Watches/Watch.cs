using ControlPlane.Etcd.Keys;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using ControlPlane.Store.Watches;

namespace ControlPlane.Etcd.Watches;

/// <summary>
/// One watch on a stream, with its filter and position. A synced watch buffers a few shared events. An unsynced watch
/// holds only a cursor and reads from history.
/// </summary>
/// <remarks>Guarded by its stream's lock.</remarks>
internal sealed class Watch(WatchStream stream, long id, WatchCreateRequest request, KeyRange range, Revision start)
{
    private readonly bool _ignoresPuts = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Noput);
    private readonly bool _ignoresDeletes = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete);

    public WatchStream Stream => stream;

    public long Id => id;

    public KeyRange Range => range;

    public bool WantsPrevious => request.PrevKv;

    public bool WantsProgress => request.ProgressNotify;

    public bool AllowsFragments => request.Fragment;

    /// <summary>
    /// The revision up to which all events were queued, sent or filtered out. Ahead of the store for a watch on a
    /// future revision.
    /// </summary>
    public Revision Cursor { get; set; } = new(start.Value - 1);

    /// <summary>True while the hub pushes events to the watch, and false while it catches up from history.</summary>
    public bool IsSynced { get; set; }

    /// <summary>The unsent events, in complete revisions.</summary>
    public List<SharedEvent> Pending { get; private set; } = [];

    /// <summary>True while the watch is in its stream's send queue.</summary>
    public bool IsQueued { get; set; }

    public bool IsCancelled { get; set; }

    /// <summary>True if events were sent since the last progress notification.</summary>
    public bool HasSent { get; set; }

    public bool Matches(Change change) =>
        change.Revision > Cursor && range.Contains(change.Key.Span)
            && !(change.Current is null ? _ignoresDeletes : _ignoresPuts);

    /// <summary>Returns true if no event up to <paramref name="revision"/> remains to be sent.</summary>
    public bool IsSyncedThrough(Revision revision) =>
        IsSynced && (Pending.Count == 0 || Pending[0].Change.Revision > revision);

    public List<SharedEvent> DrainPending()
    {
        var taken = Pending;
        Pending = [];
        return taken;
    }
}
