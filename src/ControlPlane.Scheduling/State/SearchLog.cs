using ControlPlane.Placement.Preemption;

namespace ControlPlane.Scheduling.State;

/// <summary>The victim searches for one gang, or for the alike pods of one queue.</summary>
internal sealed class SearchRecord
{
    /// <summary>Why the last search failed. Null until one has, and after one has succeeded.</summary>
    public Obstacle? Obstacle { get; set; }

    /// <summary>For a disruption budget, its namespace and name.</summary>
    public string? Budget { get; set; }

    /// <summary>The <see cref="SearchLog.Epoch"/> of the last failure.</summary>
    public long FailedIn { get; set; } = -1;

    /// <summary>The <see cref="ClusterState.PlacementCount"/> when the first search failed.</summary>
    public long? WaitingSince { get; set; }

    /// <summary>
    /// The order when a pass cannot try all: those never tried, newest first, and then the longest untried.
    /// </summary>
    public long Turn { get; set; }

    public long SeenInPass { get; set; }

    /// <summary>The number of its pods that this pass has not nominated.</summary>
    public int PendingCount { get; set; }
}

/// <summary>Remembers failed victim searches, so that they are repeated only after a change, and in turn.</summary>
internal sealed class SearchLog
{
    private readonly Dictionary<object, SearchRecord> _records = [];
    private object? _version;

    /// <summary>Incremented by the first pass after a change. Failures of earlier epochs are retried.</summary>
    public long Epoch { get; private set; }

    public long Pass { get; private set; }

    /// <summary>Returns what identifies the searches for a pending or reserving pod. Its queue must exist.</summary>
    public static object KeyOf(ScheduledPod pod)
    {
        if (pod.Unit.Gang is { } gang) return gang;

        // A pod that holds capacity can succeed where an alike pod has failed.
        return pod.NodeName is null ? pod.AsPreemptor : pod;
    }

    /// <summary>Starts a pass, and forgets the records that the last one did not use.</summary>
    /// <param name="version">The <see cref="ClusterState.SearchVersion"/>.</param>
    /// <param name="isStale">Whether something else has changed.</param>
    /// <returns>Whether a new epoch has started.</returns>
    public bool StartPass(object version, bool isStale)
    {
        foreach (var (key, record) in _records)
        {
            if (record.SeenInPass < Pass) _records.Remove(key);
        }

        Pass++;
        if (!isStale && version.Equals(_version)) return false;
        _version = version;
        Epoch++;
        return true;
    }

    /// <summary>Returns the record for a key, and keeps it for the next pass.</summary>
    public SearchRecord Use(object key)
    {
        if (!_records.TryGetValue(key, out var record)) _records.Add(key, record = new() { Turn = -Pass });
        record.PendingCount = record.SeenInPass == Pass ? record.PendingCount + 1 : 1;
        record.SeenInPass = Pass;
        return record;
    }

    /// <summary>Counts a nomination. After a record's last one, its next pod is a new arrival and goes first.</summary>
    public void OnNominated(SearchRecord record)
    {
        if (--record.PendingCount == 0) record.Turn = -Pass;
    }

    /// <summary>Returns the record for a pending or reserving pod, or null.</summary>
    public SearchRecord? Of(ScheduledPod pod) => pod.Queue.Node is null ? null : _records.GetValueOrDefault(KeyOf(pod));

    /// <summary>Returns whether other pods are in a pending pod's way, so that it can start as they finish.</summary>
    public bool WaitsForCapacity(ScheduledPod pod) => Of(pod)?.Obstacle > Obstacle.None;

    /// <summary>Returns whether it is not known yet if a pending pod can preempt.</summary>
    public bool AwaitsSearch(ScheduledPod pod) => pod is { NodeName: null, Queue.Node: not null }
        && pod.Unit.IsReady && Of(pod)?.Obstacle is null;
}
