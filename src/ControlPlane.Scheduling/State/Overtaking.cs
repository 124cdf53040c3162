namespace ControlPlane.Scheduling.State;

/// <summary>
/// Reorders one queue's pods in one round, if the queue allows overtaking for tighter packing. A pod that packs badly
/// yields to pods behind it, but never waits for pods that have not arrived.
/// </summary>
/// <param name="countMax">The maximum number of pods that may overtake one pod, across all rounds.</param>
internal sealed class Overtaking(int countMax, Func<ScheduledPod, bool> fitsBadly)
{
    private readonly List<ScheduledPod> _deferred = [];

    /// <summary>
    /// Returns the pods in scheduling order. Deferred pods keep their relative order and are never overtaken by gangs
    /// or lower-priority pods.
    /// </summary>
    /// <param name="waiting">The pending pods, in <see cref="ScheduledPod.QueueOrder"/>.</param>
    public IEnumerable<ScheduledPod> Order(IEnumerable<ScheduledPod> waiting)
    {
        // For each deferred pod, the value of passedCount at which it must be released.
        var deadlines = new PriorityQueue<int, long>();
        var passedCount = 0L;
        var releasedCount = 0;
        foreach (var pod in waiting)
        {
            var isInGang = pod.Gang is not null;
            while (deadlines.TryPeek(out var index, out var deadline)
                && (deadline <= passedCount || isInGang || _deferred[^1].Priority > pod.Priority))
            {
                deadlines.Dequeue();
                while (releasedCount <= index) yield return _deferred[releasedCount++];
            }

            if (!isInGang && fitsBadly(pod))
            {
                deadlines.Enqueue(_deferred.Count, passedCount + countMax - pod.OvertakenCount);
                _deferred.Add(pod);
                continue;
            }

            passedCount++;
            yield return pod;
        }

        while (releasedCount < _deferred.Count) yield return _deferred[releasedCount++];
    }

    /// <summary>Adds to each deferred pod's count the pods behind it that were placed in this round.</summary>
    public void Count(IEnumerable<ScheduledPod> placed)
    {
        var overtakers = placed.Except(_deferred).Order(ScheduledPod.QueueOrder).ToList();
        foreach (var pod in _deferred)
        {
            pod.OvertakenCount += overtakers.Count - ~overtakers.BinarySearch(pod, ScheduledPod.QueueOrder);
        }
    }
}
