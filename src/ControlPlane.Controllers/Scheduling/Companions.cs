using ControlPlane.Scheduler.Preemption;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>Finds the pods that must be stopped together with another one, because their group ends as a
/// whole.</summary>
/// <param name="seeker">The pod that needs room.</param>
/// <param name="holderOf">A pod as the search sees it.</param>
/// <param name="hasBudget">Whether a disruption budget is about a pod.</param>
/// <remarks>Only within a queue. When another queue takes its share back, the pods that use too much end and no others:
/// two groups could else push each other out for ever, since each would lose pods to which its queue is
/// entitled.</remarks>
internal sealed class Companions(
    RoomSeeker seeker, Func<ScheduledPod, RoomHolder<ScheduledPod>> holderOf, Func<ScheduledPod, bool> hasBudget)
{
    private readonly Dictionary<Gang, (bool MayEnd, bool HasBudget)> _known = [];

    /// <summary>Whether others must be stopped with the pod.</summary>
    public bool Has(ScheduledPod pod) => pod.Gang?.EndsWith is not null && pod.Queue.Node == seeker.Queue;

    /// <summary>The pod, and those that must be stopped with it.</summary>
    public IEnumerable<ScheduledPod> With(ScheduledPod pod) =>
        Has(pod) ? pod.Gang!.EndsWith!.Holders.Where(other => !other.IsLeaving) : [pod];

    /// <summary>Whether all that must be stopped with the pod may be.</summary>
    public bool MayEnd(ScheduledPod pod) => !Has(pod) || KnownOf(pod).MayEnd;

    /// <summary>Whether a disruption budget is about any of them.</summary>
    public bool HaveBudget(ScheduledPod pod) => Has(pod) && KnownOf(pod).HasBudget;

    private (bool MayEnd, bool HasBudget) KnownOf(ScheduledPod pod)
    {
        if (_known.TryGetValue(pod.Gang!.EndsWith!, out var known)) return known;
        known = (With(pod).All(other => other.Phase == SchedulingPhase.Bound && seeker.MayStop(holderOf(other))),
            With(pod).Any(hasBudget));
        _known.Add(pod.Gang!.EndsWith!, known);
        return known;
    }
}
