namespace ControlPlane.Placement.Preemption;

/// <summary>Chooses victims that cover a shortfall, cheapest first.</summary>
/// <remarks>
/// Every victim must be eligible with all the others gone. A cheap victim can therefore rule out the one that is
/// needed, by using up its queue's surplus or a disruption budget, so the search backtracks.
/// </remarks>
internal sealed class VictimSet(Shortfall shortfall, PreemptionRule rule, IVictimSource source)
{
    private const int BacktracksMax = 256;

    // Bounds the recursion, and the harm that one pod can do.
    private const int VictimsMax = 1000;

    private readonly List<VictimCandidate> _chosen = [];
    private IReadOnlyList<VictimCandidate> _onNode = [];
    private IReadOnlyList<VictimCandidate> _underLimit = [];
    private bool _mayViolateBudgets;
    private int _backtracksLeft;

    /// <summary>The most specific reason for which the last call rejected a victim.</summary>
    public Obstacle Obstacle { get; private set; }

    /// <summary>The last victim that a disruption budget protected, or null.</summary>
    public VictimCandidate? Protected { get; private set; }

    /// <summary>Returns a set without unnecessary victims, or null if it finds none.</summary>
    /// <param name="onNode">The candidates for what the pod lacks on the node, cheapest first.</param>
    /// <param name="underLimit">The candidates on any node for what it lacks under limits, cheapest first.</param>
    /// <param name="mayViolateBudgets">Whether budgets do not protect pods outside the pod's guarantee.</param>
    public List<VictimCandidate>? Choose(
        IReadOnlyList<VictimCandidate> onNode, IReadOnlyList<VictimCandidate> underLimit, bool mayViolateBudgets)
    {
        _onNode = onNode;
        _underLimit = underLimit;
        _mayViolateBudgets = mayViolateBudgets;
        _backtracksLeft = BacktracksMax;
        Obstacle = Obstacle.None;
        if (!Extend(0)) return null;
        // A later victim can make an earlier one unnecessary. Reprieve the most important first.
        for (var index = _chosen.Count - 1; index >= 0; index--)
        {
            Count(_chosen[index], -1);
            if (shortfall.IsAny) Count(_chosen[index], 1);
            else _chosen.RemoveAt(index);
        }

        List<VictimCandidate> victims = [.. _chosen];
        while (_chosen.Count > 0) RemoveLast();
        return victims;
    }

    private bool Extend(int from)
    {
        if (!shortfall.IsAny) return true;
        if (_chosen.Count == VictimsMax) return false;
        var isOnNode = shortfall.IsOnNode;
        var end = isOnNode ? _onNode.Count : _onNode.Count + _underLimit.Count;
        VictimCandidate? failed = null;
        for (var index = isOnNode ? from : Math.Max(from, _onNode.Count); index < end && _backtracksLeft > 0; index++)
        {
            var next = isOnNode ? _onNode[index] : _underLimit[index - _onNode.Count];
            var isUseful = isOnNode ? shortfall.IsReducedOnNodeBy(next)
                : shortfall.IsReducedUnderLimitBy(next) && !IsChosen(next);
            if (!isUseful || AreInterchangeable(failed, next) || !TryAdd(next)) continue;
            if (Extend(index + 1)) return true;
            RemoveLast();
            _backtracksLeft--;
            failed = next;
        }

        return false;
    }

    private bool IsChosen(VictimCandidate next) => _chosen.Exists(victim => victim.Holder == next.Holder);

    private bool AreInterchangeable(VictimCandidate? failed, VictimCandidate next) =>
        failed is not null && Obstacle != Obstacle.Budget && AreAlike(failed, next) && failed.Gpus == next.Gpus
        && !shortfall.IsSelected(failed) && !shortfall.IsSelected(next);

    // The pods of one class share their array of requests.
    private static bool AreAlike(VictimCandidate left, VictimCandidate right) =>
        left.Queue == right.Queue && left.Kind == right.Kind && left.Requests == right.Requests
        && left.UnitSize == right.UnitSize;

    private bool TryAdd(VictimCandidate next)
    {
        if (_chosen.Count > 0 && rule.DependsOnOthers(next) && Rejects(rule.Judge(next))) return false;
        var mayViolate = _mayViolateBudgets && !rule.Guarantee!.Contains(next.Queue);
        if (!mayViolate && !source.BudgetsAllow(_chosen, next))
        {
            Obstacle = Obstacle.Budget;
            Protected = next;
            return false;
        }

        _chosen.Add(next);
        Count(next, 1);
        if (!(shortfall.IsSelected(next) && shortfall.BreaksAffinity) && AreOthersEligible(next)) return true;
        RemoveLast();
        return false;
    }

    private bool AreOthersEligible(VictimCandidate added)
    {
        var judged = added;
        foreach (var victim in _chosen)
        {
            if (AreAlike(victim, judged) || !rule.DependsOnOthers(victim)) continue;
            judged = victim;
            rule.Count(victim, -1);
            var obstacle = rule.Judge(victim);
            rule.Count(victim, 1);
            if (Rejects(obstacle)) return false;
        }

        return true;
    }

    private bool Rejects(Obstacle obstacle)
    {
        if (obstacle > Obstacle) Obstacle = obstacle;
        return obstacle != Obstacle.None;
    }

    private void RemoveLast()
    {
        Count(_chosen[^1], -1);
        _chosen.RemoveAt(_chosen.Count - 1);
    }

    private void Count(VictimCandidate victim, int sign)
    {
        shortfall.Count(victim, sign);
        rule.Count(victim, sign);
    }
}
