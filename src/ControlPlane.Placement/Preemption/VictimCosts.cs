using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Preemption;

/// <summary>Orders victims by the harm that preempting them does.</summary>
/// <remarks>
/// Capacity without a running pod goes first. Then come other queues, by lowest tier and largest share, and only then
/// the pod's own, whose victim's replacement would preempt in turn. Among those, the lowest priority goes first, then
/// the least <see cref="VictimLoss"/>, and an app's last ready pod last.
/// </remarks>
internal sealed class VictimCosts(PreemptionRule rule)
{
    // The levels are logarithms of shares, from about -1200 to a little over 0.
    private const int LevelMax = 1024;

    private readonly List<(long Loss, VictimCandidate Victim)> _sorted = [];
    private readonly Dictionary<ReadyPods, int> _takenOf = [];

    /// <summary>Sorts candidates, cheapest first. Among equals, the youngest is first.</summary>
    public void Sort(List<VictimCandidate> candidates)
    {
        if (candidates.Count < 2) return;
        _sorted.Clear();
        foreach (var candidate in candidates) _sorted.Add((LossOf(candidate), candidate));
        _sorted.Sort(Compare);
        _takenOf.Clear();
        var hasLast = false;
        for (var index = 0; index < _sorted.Count; index++)
        {
            if (!TakesLast(_sorted[index].Victim)) continue;
            _sorted[index] = (_sorted[index].Loss + 1, _sorted[index].Victim);
            hasLast = true;
        }

        if (hasLast) _sorted.Sort(Compare);
        for (var index = 0; index < _sorted.Count; index++) candidates[index] = _sorted[index].Victim;
    }

    /// <summary>
    /// Returns a sort key: the number of violated budgets, then the most important victim, then the number of victims.
    /// </summary>
    public Int128 RankOf(List<VictimCandidate> victims, int protectedCount)
    {
        var worst = 0L;
        var podCount = 0;
        _takenOf.Clear();
        foreach (var victim in victims)
        {
            worst = Math.Max(worst, LossOf(victim) + (TakesLast(victim) ? 1 : 0));
            podCount += SizeOf(victim);
        }

        return ((Int128)protectedCount << 96) + ((Int128)worst << 32) + podCount;
    }

    /// <summary>Returns the number of violated budgets in a result of <see cref="RankOf"/>.</summary>
    public static int ViolationsIn(Int128 rank) => (int)(rank >> 96);

    private static int Compare((long Loss, VictimCandidate Victim) left, (long Loss, VictimCandidate Victim) right)
    {
        var order = left.Loss.CompareTo(right.Loss);
        if (order == 0) order = SizeOf(left.Victim).CompareTo(SizeOf(right.Victim));
        return order != 0 ? order : left.Victim.Age.CompareTo(right.Victim.Age);
    }

    // The number of pods whose work is lost.
    private static int SizeOf(VictimCandidate victim) => Math.Max(victim.UnitSize, 1 + victim.CompanionCount);

    private bool TakesLast(VictimCandidate victim)
    {
        if (victim.App is not { } app) return false;
        var takenCount = _takenOf[app] = _takenOf.GetValueOrDefault(app) + 1;
        return takenCount >= app.Count;
    }

    // The lowest bit is left for an app's last ready pod.
    private long LossOf(VictimCandidate victim)
    {
        var isOwn = victim.Queue == rule.Pod.Queue;
        var level = isOwn || victim.Queue is null ? 0 : rule.LevelOf(victim.Queue);
        var loss = (long)victim.Kind;
        loss = (loss << 1) + (isOwn ? 1 : 0);
        loss = (loss << 2) + (QueueTier.Preemptible - (victim.Queue?.Tier ?? QueueTier.Standard));
        loss = (loss << 12) + Math.Max(0, LevelMax - level);
        loss = (loss << 32) + ((long)victim.Priority - int.MinValue);
        loss = (loss << 2) + (long)victim.Loss;
        return loss << 1;
    }
}
