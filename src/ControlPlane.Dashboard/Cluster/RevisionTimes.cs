namespace ControlPlane.Dashboard.Cluster;

/// <summary>Maps times to revisions for as long as the revisions are retained.</summary>
internal sealed class RevisionTimes
{
    /// <summary>Roughly the store's history retention.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly List<RevisionTime> _rows = [];

    /// <summary>Records the current revision.</summary>
    /// <param name="oldest">The oldest revision that can still be read.</param>
    public void Add(RevisionTime now, long oldest)
    {
        lock (_lock)
        {
            // A revision stays current until the next one, so add a row only when it changes.
            if (_rows.Count == 0 || _rows[^1].Revision < now.Revision) _rows.Add(now);
            var expiredCount = 0;
            while (expiredCount < _rows.Count - 1
                && (_rows[expiredCount].Revision < oldest || _rows[expiredCount + 1].Time < now.Time - Retention))
            {
                expiredCount++;
            }

            _rows.RemoveRange(0, expiredCount);
        }
    }

    /// <summary>Returns the time of a revision to the second, or null if it is newer than the table.</summary>
    public DateTimeOffset? TimeOf(long revision)
    {
        lock (_lock)
        {
            return _rows.FindIndex(row => row.Revision >= revision) is >= 0 and var first ? _rows[first].Time : null;
        }
    }

    /// <summary>
    /// Returns the revision that was current at a time, or the oldest known revision if the time is earlier.
    /// </summary>
    /// <returns>Null if the table is empty.</returns>
    public RevisionTime? Find(DateTimeOffset time)
    {
        lock (_lock)
        {
            if (_rows.Count == 0) return null;
            var last = _rows.FindLastIndex(row => row.Time <= time);
            return last < 0 ? _rows[0] : _rows[last] with { Time = time };
        }
    }
}

/// <param name="Time">A time at which <paramref name="Revision"/> was current.</param>
internal readonly record struct RevisionTime(DateTimeOffset Time, long Revision);
