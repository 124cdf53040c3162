namespace ControlPlane.Controllers.Scheduling;

/// <summary>The order of one queue's pods in one round, where the queue allows overtaking for tighter packing. A pod
/// that fits badly beside others lets pods behind it choose first, but never waits for pods that have not come.
/// </summary>
/// <param name="countMax">The most pods that may overtake one pod, in all rounds together.</param>
internal sealed class Overtaking(int countMax, Func<ScheduledPod, bool> fitsBadly)
{
    private readonly List<ScheduledPod> _heldBack = [];

    /// <summary>The pods in the order of choosing. Those that are held back keep their order among themselves, and
    /// neither gangs nor less important pods overtake them.</summary>
    /// <param name="waiting">In <see cref="ScheduledPod.QueueOrder"/>.</param>
    public IEnumerable<ScheduledPod> Order(IEnumerable<ScheduledPod> waiting)
    {
        // For each pod that is held back: the number of pods that have passed when it must choose.
        var turns = new PriorityQueue<int, long>();
        var (passedCount, releasedCount) = (0L, 0);
        foreach (var pod in waiting)
        {
            var isInGang = pod.Gang is not null;
            while (turns.TryPeek(out var index, out var turn)
                && (turn <= passedCount || isInGang || _heldBack[^1].Priority > pod.Priority))
            {
                turns.Dequeue();
                while (releasedCount <= index) yield return _heldBack[releasedCount++];
            }

            if (!isInGang && fitsBadly(pod))
            {
                turns.Enqueue(_heldBack.Count, passedCount + countMax - pod.OvertakenCount);
                _heldBack.Add(pod);
                continue;
            }

            passedCount++;
            yield return pod;
        }

        while (releasedCount < _heldBack.Count) yield return _heldBack[releasedCount++];
    }

    /// <summary>Counts for each pod that was held back the pods behind it that got a node in the round.</summary>
    public void Count(IEnumerable<ScheduledPod> placed)
    {
        var overtakers = placed.Except(_heldBack).Order(ScheduledPod.QueueOrder).ToList();
        foreach (var pod in _heldBack)
        {
            pod.OvertakenCount += overtakers.Count - ~overtakers.BinarySearch(pod, ScheduledPod.QueueOrder);
        }
    }
}
