using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Preemption;

/// <summary>A node for a pending pod, and the holders to preempt. Under a limit, they can be on other nodes.</summary>
/// <param name="Victims">Empty if enough pods are already terminating.</param>
public sealed record PreemptionCandidate(int Row, IReadOnlyList<VictimCandidate> Victims);

/// <summary>One search for the cheapest victims that <see cref="PreemptionRule"/> allows a pending pod.</summary>
public sealed class VictimSearch
{
    // After this many cached costs have turned out to be stale, all are discarded.
    private const int StaleCostsMax = 8;

    // The candidates under a limit that are kept in case a node's own victims rule out the cheapest ones.
    private const int SpareCandidateCount = 16;

    private readonly NodeTable _table;
    private readonly PreemptionRule _rule;
    private readonly IVictimSource _source;
    private readonly Shortfall _shortfall;
    private readonly VictimSet _set;
    private readonly VictimCosts _costs;
    private readonly List<VictimCandidate> _holders = [];
    private readonly List<VictimCandidate> _onNode = [];
    private List<VictimCandidate> _underLimit = [];
    private byte[] _feasible = [];

    public VictimSearch(QueueTree tree, PreemptionRule rule, IVictimSource source)
    {
        _table = tree.Table;
        _rule = rule;
        _source = source;
        _shortfall = new(tree, rule, source);
        _set = new(_shortfall, rule, source);
        _costs = new(rule);
    }

    /// <summary>The number of nodes evaluated.</summary>
    public int EvaluatedCount { get; private set; }

    /// <summary>If the search failed, the most specific reason.</summary>
    public Obstacle Obstacle { get; private set; }

    /// <summary>For <see cref="Obstacle.Budget"/>, a pod that the budget protects.</summary>
    public VictimCandidate? Protected => _set.Protected;

    /// <summary>Searches all nodes that satisfy the pod's constraints.</summary>
    /// <returns>
    /// The cheapest node by <see cref="VictimCosts.RankOf"/>. Ties go to the pod's preferences, then to nodes without
    /// a reservation, then to the youngest victims, then to the lowest row. Null if preemption cannot help.
    /// </returns>
    public PreemptionCandidate? Find(PreemptionCache cache)
    {
        if (_shortfall.Limited is { } limited && !TryCollectUnder(limited)) return null;
        var wanted = _rule.Pod.Class;
        _feasible = wanted.FeasibleRows(_table);
        // Victims can satisfy an anti-affinity or a spread constraint, but no other rule.
        var rows = wanted.EligibleRows(_table)[.._feasible.Length].ToArray();
        foreach (var rule in wanted.Affinity.Rules)
        {
            if (rule is AffinityRule or ColocationRule) rule.Filter(rows);
        }

        // Under a limit, a placement anywhere changes the cost of every node.
        var costs = _shortfall.Limited is null ? cache.Of(_rule.Pod, _table.RowCount) : new RowCosts(_table.RowCount);
        for (var staleCount = 0; ; staleCount++)
        {
            if (staleCount == StaleCostsMax) costs.Clear();
            var best = BestOf(rows, costs);
            if (best < 0) return null;
            var expected = costs[best].Rank;
            var victims = Evaluate(best, out var cost);
            costs[best] = cost;
            if (cost.Rank <= expected) return new(best, victims!);
        }
    }

    private int BestOf(byte[] rows, RowCosts costs)
    {
        var best = costs.CheapestOf(rows, _table.Versions, CostOf);
        var affinity = _rule.Pod.Class.Affinity;
        if (best < 0 || !affinity.HasPreferences) return best;
        if (RowsApartFromReplicas(rows, costs, best) is { } apart)
        {
            rows = apart;
            best = costs.CheapestOf(rows, _table.Versions, CostOf);
        }

        var cheapest = new byte[rows.Length];
        for (var row = 0; row < _table.RowCount; row++)
        {
            if (costs[row].Rank == costs[best].Rank && RowBits.Has(rows, row)) RowBits.Set(cheapest, row, true);
        }

        PreferenceScoring.RetainBest(affinity, cheapest, _table.RowCount);
        return costs.CheapestOf(cheapest, _table.Versions, CostOf);
    }

    /// <summary>Returns the possible rows without a replica, if there are any and the best row has one.</summary>
    private byte[]? RowsApartFromReplicas(byte[] rows, RowCosts costs, int best)
    {
        var affinity = _rule.Pod.Class.Affinity;
        if (affinity.HasOwnPreferences) return null;
        if (affinity.Replicas?.IsOn(best) != true) return null;
        byte[]? apart = null;
        var violationCount = VictimCosts.ViolationsIn(costs[best].Rank);
        for (var row = 0; row < _table.RowCount; row++)
        {
            if (!RowBits.Has(rows, row) || costs[row].Rank == RowCost.Infeasible) continue;
            if (affinity.Replicas.IsOn(row) || VictimCosts.ViolationsIn(costs[row].Rank) > violationCount) continue;
            RowBits.Set(apart ??= new byte[rows.Length], row, true);
        }

        return apart;
    }

    private RowCost CostOf(int row)
    {
        Evaluate(row, out var cost);
        return cost;
    }

    private bool TryCollectUnder(QueueNode limited)
    {
        var eligible = new List<VictimCandidate>();
        var obstacle = Obstacle.None;
        foreach (var holder in _source.HoldersIn(limited))
        {
            if (holder.Kind == HolderKind.Terminating || !_shortfall.IsReducedUnderLimitBy(holder)) continue;
            if (IsEligible(holder, ref obstacle)) eligible.Add(holder);
        }

        EvaluatedCount += _table.RowCount;
        _costs.Sort(eligible);
        _underLimit = eligible;
        if (Choose(out _) is not { } victims)
        {
            Note(obstacle);
            Note(_set.Obstacle);
            return false;
        }

        var needed = victims.Select(victim => victim.Holder).ToHashSet();
        var spareCount = 0;
        _underLimit = eligible.FindAll(one => needed.Contains(one.Holder) || spareCount++ < SpareCandidateCount);
        return true;
    }

    private List<VictimCandidate>? Evaluate(int row, out RowCost cost)
    {
        EvaluatedCount++;
        _holders.Clear();
        _onNode.Clear();
        _source.AddHoldersOn(row, _holders);
        _shortfall.Enter(row, _holders, RowBits.Has(_feasible, row));
        var obstacle = Obstacle.None;
        foreach (var holder in _holders)
        {
            if (holder.Kind == HolderKind.Terminating || !_shortfall.IsReducedOnNodeBy(holder)) continue;
            if (IsEligible(holder, ref obstacle)) _onNode.Add(holder);
        }

        List<VictimCandidate>? victims = null;
        var protectedCount = 0;
        if (WouldSuffice(_onNode))
        {
            _costs.Sort(_onNode);
            victims = Choose(out protectedCount);
            obstacle = _set.Obstacle;
        }

        _shortfall.Leave();
        if (victims is null) Note(obstacle);
        var rank = victims is null ? RowCost.Infeasible : _costs.RankOf(victims, protectedCount);
        var age = victims?.Max(victim => (long?)victim.Age) ?? 0;
        // A new pod on a reserved node makes the reservation wait for that pod too.
        if (_holders.Exists(holder => holder.Kind == HolderKind.Reservation)) age = long.MaxValue;
        cost = new(_table.VersionOf(row), rank, age);
        return victims;
    }

    private bool IsEligible(VictimCandidate holder, ref Obstacle worst)
    {
        var obstacle = _rule.Judge(holder);
        var isHeld = holder.Kind != HolderKind.Reservation;
        if (obstacle == Obstacle.None && isHeld && !_rule.Pod.MayEvict) obstacle = Obstacle.Policy;
        if (obstacle > worst) worst = obstacle;
        return obstacle == Obstacle.None;
    }

    private bool WouldSuffice(List<VictimCandidate> victims)
    {
        foreach (var victim in victims) _shortfall.Count(victim, 1);
        var lacksResources = _shortfall.LacksResources;
        foreach (var victim in victims) _shortfall.Count(victim, -1);
        return !lacksResources;
    }

    private List<VictimCandidate>? Choose(out int protectedCount)
    {
        protectedCount = 0;
        if (_set.Choose(_onNode, _underLimit, mayViolateBudgets: false) is { } allowed) return allowed;
        if (_set.Obstacle != Obstacle.Budget || _rule.Guarantee is null) return null;

        var victims = _set.Choose(UnprotectedFirst(_onNode), UnprotectedFirst(_underLimit), mayViolateBudgets: true);
        var within = new List<VictimCandidate>();
        foreach (var victim in victims ?? [])
        {
            if (_source.BudgetsAllow(within, victim)) within.Add(victim);
            else protectedCount++;
        }

        return victims;
    }

    private List<VictimCandidate> UnprotectedFirst(List<VictimCandidate> candidates) =>
        [.. candidates.OrderBy(candidate => !_source.BudgetsAllow([], candidate))];

    private void Note(Obstacle obstacle)
    {
        if (obstacle > Obstacle) Obstacle = obstacle;
    }
}
