namespace ControlPlane.ApiServer.Watches;

/// <summary>
/// Routes each change of a pod to the cursors that select its node. Otherwise every agent's cursor would examine every
/// change. Thread-safe.
/// </summary>
internal sealed class NodeInboxes(long revision)
{
    // Several changes of every pod on a full node. A cursor that is further behind reads the store's history.
    private const int SizeBytesMax = 4 << 20;

    // Pods can name nodes that do not exist, and deleted nodes stay too. Beyond this, all are forgotten.
    private const int NodeCountMax = 1 << 15;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, List<Inbox>> _byNode = [];

    // Each node's last change above _trackedAfter. An agent that arrives from another server has usually seen it.
    private readonly Dictionary<string, long> _changedAt = [];
    private long _trackedAfter = revision;

    public Inbox Open(string node, Action wake)
    {
        lock (_lock)
        {
            if (!_byNode.TryGetValue(node, out var inboxes)) _byNode[node] = inboxes = [];
            inboxes.Add(new(node, wake) { Floor = _changedAt.GetValueOrDefault(node, _trackedAfter) });
            return inboxes[^1];
        }
    }

    public void Close(Inbox inbox)
    {
        lock (_lock)
        {
            if (_byNode.TryGetValue(inbox.Node, out var inboxes) && inboxes.Remove(inbox) && inboxes.Count == 0)
            {
                _byNode.Remove(inbox.Node);
            }
        }
    }

    /// <summary>Delivers the changes of complete revisions.</summary>
    public void Append(List<ObjectChange> changes)
    {
        lock (_lock)
        {
            foreach (var change in _byNode.Count == 0 ? [] : changes)
            {
                var node = change.IsDeletion ? "" : change.SelectableCurrent.NodeName;
                Deliver(node, change);
                if (!change.IsCreation && change.SelectablePrevious.NodeName != node)
                {
                    Deliver(change.SelectablePrevious.NodeName, change);
                }
            }

            if (_byNode.Count == 0 || _changedAt.Count > NodeCountMax) Forget(changes[^1].Revision);
        }
    }

    /// <summary>Records that the changes up to a revision were missed.</summary>
    public void Reset(long missed)
    {
        lock (_lock)
        {
            Forget(missed);
            foreach (var inbox in _byNode.Values.SelectMany(inboxes => inboxes))
            {
                inbox.Drain(missed);
                inbox.Wake();
            }
        }
    }

    /// <summary>Empties an inbox. Returns null, and leaves it alone, if it lacks changes after the revision.</summary>
    public List<ObjectChange>? TryDrain(Inbox inbox, long after)
    {
        lock (_lock) return after < inbox.Floor ? null : inbox.Drain(inbox.Floor);
    }

    private void Forget(long through)
    {
        _changedAt.Clear();
        _trackedAfter = through;
    }

    private void Deliver(string node, ObjectChange change)
    {
        _changedAt[node] = change.Revision;
        if (!_byNode.TryGetValue(node, out var inboxes)) return;
        foreach (var inbox in inboxes)
        {
            inbox.Changes.Add(change);
            if ((inbox.SizeBytes += change.SizeBytes) > SizeBytesMax) inbox.Drain(change.Revision);
            inbox.Wake();
        }
    }

    internal sealed class Inbox(string node, Action wake)
    {
        public string Node => node;

        public Action Wake => wake;

        /// <summary>Every change above this revision was delivered.</summary>
        public long Floor { get; set; }

        public long SizeBytes { get; set; }

        public List<ObjectChange> Changes { get; private set; } = [];

        public List<ObjectChange> Drain(long floor)
        {
            var changes = Changes;
            Changes = [];
            SizeBytes = 0;
            Floor = floor;
            return changes;
        }
    }
}
