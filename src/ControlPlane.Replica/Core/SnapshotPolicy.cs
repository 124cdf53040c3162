using ControlPlane.Raft;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Decides when to take a snapshot and how many entries to retain before it. The retained log is read at startup.
/// </summary>
internal sealed class SnapshotPolicy(ReplicaCoreOptions options)
{
    // Retained bytes are tracked in this many steps, so up to an eighth more may be kept.
    private const int StepsPerKept = 8;

    // The last index of each recent step.
    private readonly Queue<(LogIndex Index, long AppliedBytes)> _steps = new();
    private LogIndex _keptFrom;
    private long _appliedBytes;
    private long _nextStepBytes;
    private long _appliedEntriesSince;
    private long _appliedBytesSince;
    private long _lastSizeBytes;
    private bool _isSaving;
    private bool _isRequested;

    /// <summary>
    /// True if a snapshot should be taken. Waiting for half the last snapshot's size keeps snapshot I/O at about twice
    /// the WAL I/O, however large the state grows.
    /// </summary>
    public bool IsDue => !_isSaving
        && (
            options.TakeSnapshotRequest() || _isRequested || _appliedEntriesSince >= options.SnapshotEntries
                || _appliedBytesSince >= Math.Max(options.SnapshotBytes, _lastSizeBytes / 2));

    /// <summary>Makes a snapshot due, unless one is being saved.</summary>
    public void Request() => _isRequested = !_isSaving;

    public void OnApplied(LogIndex index, long sizeBytes)
    {
        _appliedEntriesSince++;
        _appliedBytesSince += sizeBytes;
        _appliedBytes += sizeBytes;
        if (_appliedBytes >= _nextStepBytes)
        {
            _steps.Enqueue((index, _appliedBytes));
            _nextStepBytes = _appliedBytes + (options.KeptBytes / StepsPerKept);
        }

        while (_steps.TryPeek(out var step) && _appliedBytes - step.AppliedBytes > options.KeptBytes)
        {
            _keptFrom = _steps.Dequeue().Index;
        }
    }

    /// <summary>Resets the counters after a snapshot replaced the state.</summary>
    public void Restart()
    {
        _steps.Clear();
        _isRequested = false;
        _appliedEntriesSince = 0;
        _appliedBytesSince = 0;
    }

    public void OnSaveStarted()
    {
        _isSaving = true;
        _isRequested = false;
        _appliedEntriesSince = 0;
        _appliedBytesSince = 0;
    }

    /// <summary>Records a failed save (disk full). The next attempt follows after another full interval.</summary>
    public void OnSaveFailed() => _isSaving = false;

    /// <summary>
    /// Records a saved snapshot and returns the index to compact to, which leaves entries for slightly lagging
    /// followers.
    /// </summary>
    public LogIndex OnSaved(LogIndex index, long sizeBytes)
    {
        _isSaving = false;
        _lastSizeBytes = sizeBytes;
        var byCount = index.Value > options.KeptEntries ? index.Value - options.KeptEntries : 0;
        return new LogIndex(Math.Min(index.Value, Math.Max(byCount, _keptFrom.Value)));
    }
}
