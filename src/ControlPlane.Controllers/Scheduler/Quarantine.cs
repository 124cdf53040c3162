using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler;

/// <summary>Objects that made the scheduler throw, and pods that it cannot bind. Their changes are withheld from it
/// until a backoff expires, so that it keeps scheduling everything else. Not thread-safe.</summary>
internal sealed class Quarantine(ControllerContext context)
{
    private static readonly Backoff RetryBackoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(5), 0);

    private readonly Dictionary<string, Entry> _byUid = [];

    /// <summary>Logs the failure, records an event on the object, and extends its backoff.</summary>
    public void Add(ResourceObject item, Exception error)
    {
        var failures = (_byUid.GetValueOrDefault(item.Uid)?.Failures ?? 0) + 1;
        var delay = RetryBackoff.After(failures, 0);
        _byUid[item.Uid] = new(item.Key, failures, context.Time.GetUptime() + delay);
        context.Logger.Failed(error, ClusterState.SchedulerName, item.Key, delay.TotalSeconds);
        context.Events.RecordFailure(ClusterState.SchedulerName, item.Key, item.Uid, error);
    }

    public bool Withholds(ResourceObject? item) => _byUid.Count > 0 && item is not null
        && _byUid.GetValueOrDefault(item.Uid) is { IsReleased: false } entry && entry.Key == item.Key;

    /// <summary>Returns the current state of each object whose backoff has expired, to be applied again.</summary>
    public List<CacheChange> ReleaseDue()
    {
        if (_byUid.Count == 0) return [];
        var now = context.Time.GetUptime();
        var due = new List<CacheChange>();
        foreach (var (uid, entry) in _byUid)
        {
            if (entry.RetryAt > now) continue;
            if (!entry.IsReleased)
            {
                entry.IsReleased = true;
                var item = context.Informers.For(entry.Key.Resource).Cache.Get(entry.Key.Namespace, entry.Key.Name);
                if (item?.Uid == uid) due.Add(new(null, item));
            }
            else if (now - entry.RetryAt > RetryBackoff.Cap)
            {
                // It has not failed again, or it was deleted.
                _byUid.Remove(uid);
            }
        }

        return due;
    }

    private sealed record Entry(ResourceKey Key, int Failures, TimeSpan RetryAt)
    {
        public bool IsReleased { get; set; }
    }
}
