using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;

namespace ControlPlane.Etcd.Client;

/// <summary>Reassembles watch responses into complete revisions.</summary>
internal sealed class WatchBatch(Mirror mirror)
{
    private readonly List<Event> _events = [];

    /// <exception cref="EventsLostException">
    /// Required history is compacted, or the events are inconsistent with the mirror.
    /// </exception>
    /// <exception cref="IOException">etcd canceled the watch.</exception>
    public void Add(WatchResponse response)
    {
        if (response.CompactRevision > 0)
        {
            throw new EventsLostException(
                $"etcd has compacted the changes after revision {mirror.Revision}; its history begins at " +
                $"{response.CompactRevision}");
        }

        if (response.Canceled) throw new IOException($"etcd canceled the watch: {response.CancelReason}");
        _events.AddRange(response.Events);
        // A fragment may end in the middle of a revision.
        if (response.Fragment) return;
        if (response.Events.Count > 0) Deliver();
        // With events, the header has etcd's revision, not the watch's. Only an empty response reports watch progress.
        else if (!response.Created && _events.Count == 0) mirror.Advance(new Revision(response.Header.Revision));
    }

    private void Deliver()
    {
        for (int start = 0, end; start < _events.Count; start = end)
        {
            var revision = _events[start].Kv.ModRevision;
            for (end = start + 1; end < _events.Count && _events[end].Kv.ModRevision == revision;) end++;
            mirror.Apply(new Revision(revision), _events[start..end]);
        }

        _events.Clear();
    }
}
