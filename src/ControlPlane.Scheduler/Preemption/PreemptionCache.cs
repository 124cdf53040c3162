namespace ControlPlane.Scheduler.Preemption;

/// <summary>
/// Caches the preemption cost per node between searches, so that unchanged nodes are not re-evaluated.
/// </summary>
/// <remarks>
/// Victims are always checked against the current state. But a node can become cheaper without changing, so a search
/// that fails with a used cache must be repeated with an empty one.
/// </remarks>
public sealed class PreemptionCache
{
    private readonly Dictionary<PreemptingPod, RowCost[]> _byPreemptor = [];

    public void Clear() => _byPreemptor.Clear();

    /// <summary>Frees the memory for a pod that will not be searched for again.</summary>
    public void Remove(PreemptingPod preemptor) => _byPreemptor.Remove(preemptor);

    internal RowCost[] Of(PreemptingPod preemptor, int rowCount)
    {
        if (_byPreemptor.TryGetValue(preemptor, out var costs)) return costs;
        return _byPreemptor[preemptor] = new RowCost[rowCount];
    }
}

/// <summary>The cost of preempting on one node.</summary>
/// <param name="Version">The row's version at the time, or 0 if it has not been evaluated.</param>
/// <param name="Rank">Lower is cheaper.</param>
/// <param name="Age">The age of the oldest victim, or the highest value on a node with a reservation.</param>
internal readonly record struct RowCost(int Version, Int128 Rank, long Age)
{
    public static Int128 Infeasible => Int128.MaxValue;
}
