using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>Why a victim search failed.</summary>
/// <param name="Budget">For <see cref="Obstacle.Budget"/>, the budget's namespace and name.</param>
internal sealed record SearchFailure(Obstacle Obstacle, string? Budget = null);

/// <summary>
/// Skips the search for a pod that only differs from a failed one by requesting more. Valid until the state changes.
/// </summary>
internal sealed class FailedSizes
{
    private const int SizesMax = 64;

    private readonly Dictionary<(PlacementConstraints, QueueNode, int, bool, bool, bool), List<FailedSize>>
        _failures = [];

    public void Clear() => _failures.Clear();

    public void Add(PreemptingPod pod, SearchFailure failure)
    {
        if (!pod.Class.Affinity.Rules.IsEmpty) return;
        if (!_failures.TryGetValue(KeyOf(pod), out var sizes)) _failures.Add(KeyOf(pod), sizes = []);
        sizes.RemoveAll(known => IsAtMost(pod.Class, known.Class));
        if (sizes.Count < SizesMax) sizes.Add(new(pod.Class, failure));
    }

    public SearchFailure? Find(PreemptingPod pod) =>
        _failures.GetValueOrDefault(KeyOf(pod))?.Find(known => IsAtMost(known.Class, pod.Class))?.Failure;

    private static (PlacementConstraints, QueueNode, int, bool, bool, bool) KeyOf(PreemptingPod pod) =>
        (pod.Class.Constraints, pod.Queue, pod.Priority, pod.IsCritical, pod.MayEvict, pod.IsService);

    // Requesting a further resource can bring a pod under a guarantee, so both must request the same ones.
    private static bool IsAtMost(PodClass small, PodClass large) => small.Requests.Length == large.Requests.Length
        && small.Requests.Zip(large.Requests).All(pair => pair.First.Resource == pair.Second.Resource
            && pair.First.Amount <= pair.Second.Amount && pair.First.Amount > 0 == pair.Second.Amount > 0);

    private sealed record FailedSize(PodClass Class, SearchFailure Failure);
}
