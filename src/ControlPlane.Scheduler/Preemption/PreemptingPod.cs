using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduler.Preemption;

/// <summary>A pending pod and the rule for which pods it may preempt. Created by <see cref="Coverage{T}"/>.</summary>
/// <remarks>
/// <para>This is the only preemption rule:</para>
/// <list type="bullet">
/// <item>A covered pod may preempt borrowers in other queues, and any lower-priority pod in its own queue.</item>
/// <item>A pod that would borrow may preempt only lower-priority borrowers in its own queue.</item>
/// <item>A pod above the preemptible tier may preempt any revocable pod, for its pod slot, ports or disk.</item>
/// </list>
/// <para>Preemption cannot loop, because each one increases a bounded, lexicographically ordered vector: the number of
/// covered running pods per priority, then the number of all running pods per priority, each from the highest priority
/// down. Placing a pod in free capacity never decreases it.</para>
/// </remarks>
public sealed record PreemptingPod(PodClass Class, QueueNode Queue, int Priority)
{
    /// <summary>
    /// Whether it fits in the queue's entitlement alongside the covered pods of equal or higher priority.
    /// </summary>
    public bool IsCovered { get; init; }

    /// <summary>Whether it fits in the queue's entitlement alongside all of the queue's pods.</summary>
    public bool IsWithinShare { get; init; }

    /// <summary>
    /// The queue whose guarantee this pod claims, or null. Disruption budgets do not keep it from preempting the
    /// borrowers outside that queue.
    /// </summary>
    public QueueNode? Guarantee { get; init; }

    /// <summary>Returns whether this pod may preempt the candidate.</summary>
    public bool MayPreempt<T>(VictimCandidate<T> candidate) => Displaces(candidate) || (candidate.Queue == Queue
        ? candidate.Priority < Priority && (IsCovered || candidate.IsBorrowing)
        : IsCovered && candidate.IsBorrowing);

    /// <summary>Returns the cost of preempting a pod, as a sort key. The lowest is preempted first.</summary>
    internal (bool IsLate, int Tier, int Priority) LossOf<T>(VictimCandidate<T> candidate) =>
        Displaces(candidate) ? (false, -(int)QueueTier.Preemptible - 1, candidate.Priority)
        // A queue that already has its share preempts its own pods first, since another queue would reclaim its
        // capacity.
        : (candidate.Queue == Queue == IsWithinShare, -(int)(candidate.Queue?.Tier ?? QueueTier.Preemptible),
            candidate.Priority);

    private bool Displaces<T>(VictimCandidate<T> candidate) =>
        candidate.Class.IsRevocable && Queue.Tier != QueueTier.Preemptible;
}
