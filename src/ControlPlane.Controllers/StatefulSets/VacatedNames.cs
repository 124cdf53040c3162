using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.StatefulSets;

/// <summary>
/// Keeps the name of a pod that someone else deleted free for a moment. <c>kubectl delete</c> compares the UID in its
/// GET but not in the LIST that follows, so it would wait forever for a replacement that appears between the two.
/// For one StatefulSet, and not thread-safe.
/// </summary>
internal sealed class VacatedNames
{
    private static readonly TimeSpan Delay = TimeSpan.FromSeconds(1);

    private readonly HashSet<string> _deletedByController = [];
    private readonly Dictionary<string, TimeSpan> _freeUntil = [];
    private Dictionary<string, string> _uidsByName = [];

    /// <summary>Records the set's pods, and returns how much longer each vacated name stays free.</summary>
    /// <param name="now">A monotonic time.</param>
    public Dictionary<string, TimeSpan> Observe(IEnumerable<Pod> pods, TimeSpan now)
    {
        var current = pods.ToDictionary(pod => pod.Metadata.Name, pod => pod.Metadata.Uid);
        foreach (var (name, uid) in _uidsByName)
        {
            if (current.GetValueOrDefault(name) == uid) continue;
            if (!_deletedByController.Remove(uid)) _freeUntil[name] = now + Delay;
        }

        _uidsByName = current;
        foreach (var (name, until) in _freeUntil)
        {
            if (until <= now) _freeUntil.Remove(name);
        }

        return _freeUntil.ToDictionary(vacated => vacated.Key, vacated => vacated.Value - now);
    }

    /// <summary>Exempts the pods that the controller deletes, so that rollouts do not wait.</summary>
    public void IgnoreDeletionsOf(Plan plan)
    {
        foreach (var step in plan.Steps.OfType<PlanStep.Delete>().Where(step => step.Key.Resource == Pod.Resource))
        {
            if (_uidsByName.TryGetValue(step.Key.Name, out var uid)) _deletedByController.Add(uid);
        }
    }
}
