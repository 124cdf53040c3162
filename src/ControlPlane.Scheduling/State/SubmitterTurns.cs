using ControlPlane.Placement.Queues;
using Amounts = System.Collections.Generic.Dictionary<int, System.Int128>;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// Lets the user of a queue who holds the least start the next pod. Pods without a submitter count as one more user.
/// </summary>
/// <remarks>Running services count for nobody, or a queue's batch work would displace their replacements.</remarks>
/// <param name="tree">Measures the shares.</param>
/// <param name="isEnabled">False for a queue that keeps the order by age.</param>
internal sealed class SubmitterTurns(QueueTree tree, bool isEnabled)
{
    private readonly Dictionary<string, int> _pendingCounts = [];

    // By submitter, the highest ScheduledPod.AssignedAt.
    private readonly Dictionary<string, long> _lastStarts = [];

    // By submitter, the requests of the batch pods that have a node.
    private readonly Dictionary<string, Amounts> _held = [];

    /// <summary>Whether several users have pending pods, and take turns.</summary>
    public bool IsContested => isEnabled && _pendingCounts.Count > 1;

    public void CountPending(ScheduledPod pod, int change)
    {
        var count = _pendingCounts.GetValueOrDefault(pod.Submitter) + change;
        if (count == 0) _pendingCounts.Remove(pod.Submitter);
        else _pendingCounts[pod.Submitter] = count;
    }

    /// <param name="sign">1 if the pod has got a node or a new class, or -1 before it loses either.</param>
    public void CountHeld(ScheduledPod pod, int sign)
    {
        if (pod.IsService) return;
        if (!_held.TryGetValue(pod.Submitter, out var held)) _held.Add(pod.Submitter, held = []);
        Add(held, pod, sign);
    }

    public void OnStarted(ScheduledPod pod) => _lastStarts[pod.Submitter] = Math.Max(LastStartOf(pod), pod.AssignedAt);

    /// <summary>Returns whether a pending pod is due before another like the one that has just started.</summary>
    public bool Precedes(ScheduledPod pending, ScheduledPod started)
    {
        var takeTurns = isEnabled && pending.Priority == started.Priority && pending.Submitter != started.Submitter;
        if (!takeTurns) return ScheduledPod.QueueOrder.Compare(pending, started) < 0;
        return tree.DominantShareOf(HeldBy(pending)) <= tree.DominantShareOf(HeldBy(started));
    }

    /// <summary>
    /// Orders the pods of each priority as if each had started before the next is chosen: from the user with the
    /// smallest dominant share, and then the one whose last start is the longest ago.
    /// </summary>
    /// <param name="pods">Pending pods, in <see cref="ScheduledPod.QueueOrder"/>.</param>
    public IEnumerable<ScheduledPod> Order(IEnumerable<ScheduledPod> pods) =>
        IsContested ? pods.GroupBy(pod => pod.Priority).SelectMany(Interleave) : pods;

    private static void Add(Amounts held, ScheduledPod pod, int sign)
    {
        foreach (var (resource, amount) in (pod.Class.Regular ?? pod.Class).Requests)
        {
            held[resource] = held.GetValueOrDefault(resource) + (sign * (Int128)amount);
        }
    }

    private IEnumerable<ScheduledPod> Interleave(IEnumerable<ScheduledPod> pods)
    {
        var turns = new PriorityQueue<(Queue<ScheduledPod> Pods, Amounts Held), (double Share, int Turn)>();
        var turn = 0;
        foreach (var own in pods.GroupBy(pod => pod.Submitter).OrderBy(own => LastStartOf(own.First())))
        {
            var held = new Amounts(HeldBy(own.First()));
            turns.Enqueue((new Queue<ScheduledPod>(own), held), (tree.DominantShareOf(held), turn++));
        }

        while (turns.TryDequeue(out var line, out _))
        {
            var pod = line.Pods.Dequeue();
            yield return pod;
            if (line.Pods.Count == 0) continue;
            Add(line.Held, pod, 1);
            turns.Enqueue(line, (tree.DominantShareOf(line.Held), turn++));
        }
    }

    private Amounts HeldBy(ScheduledPod pod) => _held.GetValueOrDefault(pod.Submitter) ?? [];

    private long LastStartOf(ScheduledPod pod) => _lastStarts.GetValueOrDefault(pod.Submitter);
}
