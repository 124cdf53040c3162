using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Scheduler.Preemption;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>
/// Finds the pods that must be preempted together with a victim, because their group is disrupted as a whole.
/// </summary>
/// <param name="preemptor">The preempting pod.</param>
/// <param name="holderOf">Converts a pod to the victim search's representation.</param>
/// <param name="hasBudget">Returns whether a disruption budget covers a pod.</param>
/// <remarks>
/// Applies only within a queue. When another queue reclaims its share, only the pods over the share are preempted.
/// Otherwise two groups could preempt each other forever, because each would lose pods to which its queue is entitled.
/// </remarks>
internal sealed class GroupVictims(
    PreemptingPod preemptor, Func<ScheduledPod, VictimCandidate<ScheduledPod>> holderOf,
    Func<ScheduledPod, bool> hasBudget)
{
    private readonly Dictionary<Gang, (bool MayEnd, bool HasBudget)> _known = [];

    /// <summary>Returns whether other pods must be preempted with this one.</summary>
    public bool Has(ScheduledPod pod) => pod.Gang?.DisruptedWith is not null && pod.Queue.Node == preemptor.Queue;

    /// <summary>Returns the pod and those that must be preempted with it.</summary>
    public IEnumerable<ScheduledPod> With(ScheduledPod pod) =>
        Has(pod) ? pod.Gang!.DisruptedWith!.Assigned.Where(other => !other.IsTerminating) : [pod];

    /// <summary>Returns whether all pods that must be preempted with this one are eligible victims.</summary>
    public bool MayPreempt(ScheduledPod pod) => !Has(pod) || KnownOf(pod).MayEnd;

    /// <summary>Returns whether a disruption budget covers any of those pods.</summary>
    public bool HaveBudget(ScheduledPod pod) => Has(pod) && KnownOf(pod).HasBudget;

    private (bool MayEnd, bool HasBudget) KnownOf(ScheduledPod pod)
    {
        if (_known.TryGetValue(pod.Gang!.DisruptedWith!, out var known)) return known;
        known = (With(pod).All(other => other.Phase == SchedulingPhase.Bound && preemptor.MayPreempt(holderOf(other))),
            With(pod).Any(hasBudget));
        _known.Add(pod.Gang!.DisruptedWith!, known);
        return known;
    }
}
