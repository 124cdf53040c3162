namespace ControlPlane.Placement.Preemption;

/// <summary>
/// Caches the preemption cost per node between searches, so that unchanged nodes are not re-evaluated.
/// </summary>
/// <remarks>
/// Victims are always checked against the current state. But a node can become cheaper without changing, so a search
/// that fails with a used cache must be repeated with an empty one.
/// </remarks>
public sealed class PreemptionCache
{
    private readonly Dictionary<PreemptingPod, RowCosts> _byPreemptor = [];

    public void Clear() => _byPreemptor.Clear();

    /// <summary>Frees the memory for a pod that will not be searched for again.</summary>
    public void Remove(PreemptingPod preemptor) => _byPreemptor.Remove(preemptor);

    internal RowCosts Of(PreemptingPod preemptor, int rowCount)
    {
        if (_byPreemptor.TryGetValue(preemptor, out var costs)) return costs;
        return _byPreemptor[preemptor] = new(rowCount);
    }
}
