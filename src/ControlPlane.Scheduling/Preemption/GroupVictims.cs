using ControlPlane.Placement.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>
/// Finds the pods that must be preempted together with a victim, because their group is disrupted as a whole.
/// </summary>
/// <param name="preemptor">The preempting pod.</param>
/// <param name="hasBudget">Returns whether a disruption budget covers a pod.</param>
/// <remarks>
/// Between queues, the rule judges only the victim itself. As one large victim, an endless gang could keep the pool.
/// </remarks>
internal sealed class GroupVictims(PreemptingPod preemptor, Func<ScheduledPod, bool> hasBudget)
{
    private readonly Dictionary<Gang, (bool MayEnd, bool HasBudget)> _known = [];

    /// <summary>Returns whether other pods must be preempted with this one.</summary>
    public static bool Has(ScheduledPod pod) => pod is { Phase: SchedulingPhase.Bound, Gang.DisruptedWith: not null };

    /// <summary>Returns the pod and those that must be preempted with it.</summary>
    public static IEnumerable<ScheduledPod> With(ScheduledPod pod) =>
        Has(pod) ? pod.Gang!.DisruptedWith!.Assigned.Where(other => !other.IsTerminating) : [pod];

    /// <summary>Returns whether all pods that must be preempted with this one are eligible victims.</summary>
    public bool MayPreempt(ScheduledPod pod) => !Has(pod) || KnownOf(pod).MayEnd;

    /// <summary>Returns whether a disruption budget covers any of those pods.</summary>
    public bool HaveBudget(ScheduledPod pod) => Has(pod) && KnownOf(pod).HasBudget;

    private bool Yields(ScheduledPod pod) =>
        pod.Queue.Node == preemptor.Queue ? preemptor.Outranks(pod.Priority, pod.IsCritical) : !pod.IsCritical;

    private (bool MayEnd, bool HasBudget) KnownOf(ScheduledPod pod)
    {
        if (_known.TryGetValue(pod.Gang!.DisruptedWith!, out var known)) return known;
        var mayEnd = With(pod).All(other => other.Phase == SchedulingPhase.Bound && Yields(other));
        return _known[pod.Gang!.DisruptedWith!] = (mayEnd, With(pod).Any(hasBudget));
    }
}
