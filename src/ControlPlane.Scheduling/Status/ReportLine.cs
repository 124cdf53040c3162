using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>
/// Selects the pending pods whose reasons are checked next. A large backlog is scanned only now and then, and its
/// namespaces take turns, so that one team's backlog does not delay the messages of another.
/// </summary>
internal sealed class ReportLine
{
    /// <summary>Up to this many pending pods are all checked after every round.</summary>
    public const int SmallBacklogMax = 2000;

    // About a hundred times the cost of scanning a pod.
    private static readonly TimeSpan IntervalPerPod = TimeSpan.FromMicroseconds(40);

    private Queue<ScheduledPod> _due = [];
    private ClusterState? _scanned;
    private TimeSpan _nextScanAt;

    public bool HasMore => _due.Count > 0;

    /// <summary>Returns pods that may be due. Each stays in line until the caller moves past it.</summary>
    public IEnumerable<ScheduledPod> Next(ClusterState state, TimeSpan now, Func<ScheduledPod, bool> isDue)
    {
        var pendingCount = state.WaitingCount;
        if (pendingCount <= SmallBacklogMax)
        {
            _due.Clear();
            return state.Waiting;
        }

        if (now >= _nextScanAt || state != _scanned)
        {
            _scanned = state;
            _nextScanAt = now + (IntervalPerPod * pendingCount);

            // The longest unchecked go first, or the front would become due again before the end is reached.
            var turns = state.Waiting.Where(isDue).GroupBy(pod => pod.Pod.Namespace)
                .SelectMany(own => own.OrderBy(pod => pod.ReportedAt).Index());
            _due = new(turns.OrderBy(turn => turn.Index).Select(turn => turn.Item));
        }

        return Dequeue();
    }

    private IEnumerable<ScheduledPod> Dequeue()
    {
        for (var count = 0; count < SmallBacklogMax && _due.TryPeek(out var pod); count++)
        {
            if (pod.Phase == SchedulingPhase.Waiting) yield return pod;
            _due.Dequeue();
        }
    }
}
