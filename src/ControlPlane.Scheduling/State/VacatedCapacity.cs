using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// Keeps the capacity of a StatefulSet's pod for its successor, which is created only once the pod has exited. Until
/// then, the old record stays on its node, where preemption treats it as a nomination. One stand-in, which upgrades
/// a database, can use that capacity in between.
/// </summary>
internal sealed class VacatedCapacity(ClusterState state)
{
    /// <summary>A scale-down looks the same to the scheduler, and delays the pending pods by this much.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(15);

    private readonly Dictionary<ResourceKey, Vacancy> _vacancies = [];

    /// <summary>Returns whether a pod that has exited or was deleted still holds its capacity.</summary>
    public bool TryKeep(ScheduledPod pod)
    {
        if (pod.IsVacated) return true;
        if (!IsMember(pod) || !HasRivals() || _vacancies.ContainsKey(PlaceOf(pod))) return false;
        var nominated = state.PodsOn(pod.NodeName!)
            .Where(other => other is { Phase: SchedulingPhase.Nominated, IsPending: false }).ToList();

        // Its victims would have been stopped in vain.
        if (nominated.Exists(other => other.HasPreempted)) return false;

        // They took the terminating pod's capacity for free, and must now have the right to it.
        nominated.ForEach(state.Release);
        var place = PlaceOf(pod);
        _vacancies.Add(place, new Vacancy(place, pod, state.Usage.Now + Lifetime));
        state.MarkVacated(pod);
        return true;
    }

    public void OnArrival(ScheduledPod pod)
    {
        if (_vacancies.Count == 0 || !_vacancies.TryGetValue(PlaceOf(pod), out var vacancy)) return;

        // Otherwise, batch pods could pass their capacity on, ahead of every queue.
        if (pod.IsService || vacancy.Pod.IsService) vacancy.Successor = pod;
    }

    /// <summary>Frees the capacity that was preempted, has expired, or whose successor has a node.</summary>
    public void Refresh()
    {
        foreach (var vacancy in _vacancies.Values)
        {
            var isExpired = state.Usage.Now >= vacancy.Until;
            if (isExpired || vacancy.Pod.IsVictim || vacancy.Successor?.Phase == SchedulingPhase.Bound) Free(vacancy);
        }
    }

    /// <summary>Frees the capacity of one pending successor.</summary>
    /// <returns>The successor, which must choose its node before any other pod. Null if there is none.</returns>
    public ScheduledPod? FreeForSuccessor()
    {
        foreach (var vacancy in _vacancies.Values)
        {
            if (vacancy.Successor is not { Phase: SchedulingPhase.Waiting, Gang: null } successor) continue;
            Free(vacancy);
            return successor;
        }

        return null;
    }

    private static ResourceKey PlaceOf(ScheduledPod pod) =>
        new(Pod.Resource, pod.Pod.Namespace, ReplacedNameOf(pod) ?? pod.Pod.Name);

    private static bool IsStandIn(ScheduledPod pod) => ReplacedNameOf(pod) is not null;

    private static string? ReplacedNameOf(ScheduledPod pod) =>
        pod.Pod.As<Pod>().Metadata.Annotations?.GetValueOrDefault(DatabaseAnnotations.StandsInFor);

    private bool IsMember(ScheduledPod pod)
    {
        if (pod is not { Phase: SchedulingPhase.Bound, IsVictim: false, Gang: null }) return false;
        var isOfSet = pod.IsService && pod.Pod.As<Pod>().Metadata.ControllerRef?.Kind == "StatefulSet";
        return (isOfSet || IsStandIn(pod)) && !pod.Class.IsRevocable && !state.IsStranded(pod);
    }

    private bool HasRivals() =>
        state.Waiting.Any() || state.Frameworks.All.Count > 0 || state.InFlight(SchedulingPhase.Nominated).Count > 0;

    private void Free(Vacancy vacancy)
    {
        _vacancies.Remove(vacancy.Place);
        state.Untrack(vacancy.Pod);
    }

    private sealed record Vacancy(ResourceKey Place, ScheduledPod Pod, DateTimeOffset Until)
    {
        public ScheduledPod? Successor { get; set; }
    }
}
