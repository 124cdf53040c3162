namespace ControlPlane.Scheduling.State;

/// <summary>Lets the users of one queue start pods in turn. Pods without a submitter count as one more user.</summary>
/// <param name="isEnabled">False for a queue that keeps the order by age.</param>
internal sealed class SubmitterTurns(bool isEnabled)
{
    private readonly Dictionary<string, int> _pendingCounts = [];

    // By submitter, the highest ScheduledPod.AssignedAt.
    private readonly Dictionary<string, long> _lastStarts = [];

    /// <summary>Whether several users have pending pods, and take turns.</summary>
    public bool IsContested => isEnabled && _pendingCounts.Count > 1;

    public void CountPending(ScheduledPod pod, int change)
    {
        var count = _pendingCounts.GetValueOrDefault(pod.Submitter) + change;
        if (count == 0) _pendingCounts.Remove(pod.Submitter);
        else _pendingCounts[pod.Submitter] = count;
    }

    public void OnStarted(ScheduledPod pod) => _lastStarts[pod.Submitter] = Math.Max(LastStartOf(pod), pod.AssignedAt);

    /// <summary>Returns whether a pending pod is due before another like the one that has just started.</summary>
    public bool Precedes(ScheduledPod pending, ScheduledPod started)
    {
        var takeTurns = isEnabled && pending.Priority == started.Priority && pending.Submitter != started.Submitter;
        return takeTurns || ScheduledPod.QueueOrder.Compare(pending, started) < 0;
    }

    /// <summary>Interleaves the users at each priority, from the one whose last start is the longest ago.</summary>
    /// <param name="pods">Pending pods, in <see cref="ScheduledPod.QueueOrder"/>.</param>
    public IEnumerable<ScheduledPod> Order(IEnumerable<ScheduledPod> pods) =>
        IsContested ? pods.GroupBy(pod => pod.Priority).SelectMany(Interleave) : pods;

    private IEnumerable<ScheduledPod> Interleave(IEnumerable<ScheduledPod> pods)
    {
        var lines = pods.GroupBy(pod => pod.Submitter).Select(line => line.ToList())
            .OrderBy(line => LastStartOf(line[0])).ToList();
        for (var index = 0; lines.Count > 0; index++)
        {
            foreach (var line in lines) yield return line[index];
            lines.RemoveAll(line => line.Count == index + 1);
        }
    }

    private long LastStartOf(ScheduledPod pod) => _lastStarts.GetValueOrDefault(pod.Submitter);
}
