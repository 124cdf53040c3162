using System.Runtime.InteropServices;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;

namespace ControlPlane.Etcd.Watches;

/// <summary>
/// Reads each change once and dispatches it to the matching watches, which share the event's encoded bytes.
/// </summary>
internal sealed class WatchHub
{
    // The maximum number of changes per dispatch. A larger batch would make new watches wait longer for the lock.
    private const int ChangesPerStep = 1000;

    private readonly IReplicatedStore _store;
    private readonly Lock _gate = new();
    private readonly WatchIndex _index = new();
    private readonly Signal _hasWatches = new();
    private readonly List<Watch> _found = [];
    private readonly Dictionary<Watch, List<SharedEvent>> _offers = [];
    private readonly HashSet<WatchStream> _touched = [];
    private Revision _through;

    public WatchHub(IReplicatedStore store, TaskSupervisor tasks)
    {
        _store = store;
        _through = store.Latest.Revision;
        Stopping = tasks.Stopping;
        tasks.RunCritical("etcd-watches", RunAsync);
    }

    public IReplicatedStore Store => _store;

    /// <summary>Canceled when the endpoint stops, which closes all streams.</summary>
    public CancellationToken Stopping { get; }

    /// <summary>The revision up to which changes were dispatched to synced watches.</summary>
    public Revision Through
    {
        get
        {
            lock (_gate) return _through;
        }
    }

    /// <summary>
    /// Registers a watch as synced from its cursor. Returns false if the hub is already past the cursor, so that the
    /// watch must keep reading history.
    /// </summary>
    public bool TrySync(Watch watch)
    {
        lock (_gate)
        {
            var view = _store.Latest;
            if (_index.Count == 0) _through = StartFor(watch, view);
            if (watch.Cursor < _through || !watch.Stream.TryMarkSynced(watch)) return false;
            _index.Add(watch);
            // Dispatch existing changes here, because the loop may be waiting for a write that never comes.
            while (_through < view.Revision && _index.Count > 0) Dispatch(view);
        }

        _hasWatches.Set();
        return true;
    }

    public void Remove(Watch watch)
    {
        lock (_gate) _index.Remove(watch);
    }

    private async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            if (IsIdle()) await _hasWatches.WaitAsync(stopping);
            await _store.WaitForChangeAsync(Through, stopping);
            lock (_gate) Dispatch(_store.Latest);
        }
    }

    /// <summary>
    /// Returns the hub's starting revision for its first watch: the watch's cursor if that is recent, and otherwise the
    /// latest revision.
    /// </summary>
    private static Revision StartFor(Watch watch, StoreView view)
    {
        if (watch.Cursor >= view.Revision) return view.Revision;
        return watch.Cursor >= view.Floor && view.Revision.Value - watch.Cursor.Value <= ChangesPerStep
            ? watch.Cursor
            : view.Revision;
    }

    private bool IsIdle()
    {
        lock (_gate) return _index.Count == 0;
    }

    /// <summary>Dispatches one batch of changes. The caller must hold the lock.</summary>
    private void Dispatch(StoreView view)
    {
        if (_index.Count == 0) return;
        switch (view.ReadChanges(_through, ChangesPerStep))
        {
            case ChangesOutcome.Read(var changes, var through):
                for (int start = 0, end; start < changes.Count; start = end)
                {
                    end = start + 1;
                    while (end < changes.Count && changes[end].Revision == changes[start].Revision) end++;
                    DispatchRevision(changes, start, end);
                }

                _through = through;
                break;
            case ChangesOutcome.Compacted:
                // A snapshot from the leader left a gap in history. Each watch detects the compaction when it reads
                // history.
                foreach (var watch in _index.All)
                {
                    watch.Stream.MarkUnsynced(watch, _through);
                    _touched.Add(watch.Stream);
                }

                _index.Clear();
                _through = view.Revision;
                break;
        }

        foreach (var stream in _touched) stream.Wake();
        _touched.Clear();
    }

    /// <summary>
    /// Offers each watch all its events of one revision atomically. A stream can drain pending events at any time, and
    /// assumes that the last revision is complete.
    /// </summary>
    private void DispatchRevision(IReadOnlyList<Change> changes, int start, int end)
    {
        if (end - start == 1)
        {
            var one = new SharedEvent(changes[start]);
            foreach (var watch in Find(one)) Offer(watch, new ReadOnlySpan<SharedEvent>(in one));
            return;
        }

        for (var index = start; index < end; index++)
        {
            var one = new SharedEvent(changes[index]);
            foreach (var watch in Find(one))
            {
                if (!_offers.TryGetValue(watch, out var events)) _offers.Add(watch, events = []);
                events.Add(one);
            }
        }

        foreach (var (watch, events) in _offers) Offer(watch, CollectionsMarshal.AsSpan(events));
        _offers.Clear();
    }

    private List<Watch> Find(SharedEvent one)
    {
        _found.Clear();
        _index.Find(one.Change.Key.Span, _found);
        return _found;
    }

    private void Offer(Watch watch, ReadOnlySpan<SharedEvent> revision)
    {
        switch (watch.Stream.Offer(watch, revision))
        {
            case OfferResult.Queued:
                _touched.Add(watch.Stream);
                break;
            case OfferResult.Overflowed:
                _index.Remove(watch);
                _touched.Add(watch.Stream);
                break;
        }
    }
}

/// <summary>The result of offering a revision to a watch.</summary>
internal enum OfferResult
{
    Ignored,
    Queued,

    /// <summary>The watch has too many pending events, and falls back to reading history.</summary>
    Overflowed,
}
