using Loss = (bool IsLate, int Tier, int Priority);

namespace ControlPlane.Scheduler.Preemption;

/// <summary>
/// Caches the preemption cost per node between searches, so that unchanged nodes are not re-evaluated.
/// </summary>
/// <remarks>Clear or replace it when the set of borrowing or terminating pods changes.</remarks>
public sealed class PreemptionCache
{
    private readonly Dictionary<PreemptingPod, RowLosses> _byPreemptor = [];

    public void Clear() => _byPreemptor.Clear();

    internal RowLosses Of(PreemptingPod preemptor, int rowCount)
    {
        if (!_byPreemptor.TryGetValue(preemptor, out var losses)) _byPreemptor.Add(preemptor, losses = new(rowCount));
        return losses;
    }
}

/// <summary>The preemption cost of each node for one pod.</summary>
internal sealed class RowLosses(int rowCount)
{
    /// <summary>The row version at which each cost was computed, or 0 if never.</summary>
    public int[] SeenAt { get; } = new int[rowCount];

    /// <summary>The <see cref="RankOf"/> of each row's victims, or <see cref="Infeasible"/>.</summary>
    public Int128[] Least { get; } = new Int128[rowCount];

    public static Int128 Infeasible => Int128.MaxValue;

    /// <summary>
    /// Returns a sort key: the number of victims that a disruption budget protects, then the cost of the most important
    /// victim, then the number of victims.
    /// </summary>
    public static Int128 RankOf(int protectedCount, Loss loss, int victimCount) =>
        ((Int128)protectedCount << 100) + ((Int128)(loss.IsLate ? 1 : 0) << 96)
        + ((Int128)loss.Tier << 64) + ((Int128)loss.Priority << 32) + victimCount;
}
