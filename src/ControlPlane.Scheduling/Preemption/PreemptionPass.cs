using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Preemption;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>The result of one victim search.</summary>
/// <param name="Found">Null if it failed.</param>
/// <param name="Budget">For <see cref="Obstacle.Budget"/>, the budget's namespace and name.</param>
internal sealed record SearchResult(
    PreemptionRule Rule, VictimSource Source, PreemptionCandidate? Found, Obstacle Obstacle, string? Budget);

/// <summary>
/// One bounded series of victim searches. It marks their victims in the state, and can undo that for a gang.
/// </summary>
internal sealed class PreemptionPass(ClusterState state, PreemptionHistory history)
{
    // A search over all nodes takes tens of milliseconds in a large cluster, and a repeat for the same pod class much
    // less. One pass does the work of at most this many full searches and leaves the rest to the next pass.
    private const int FullSearchesMax = 2;

    // The work of a pass in a small cluster, and the least that a failed search costs, both in nodes evaluated.
    private const int WorkMin = 4000, SearchCostMin = 20;

    private readonly PreemptionCache _cache = new();

    // One for each preemption since the last commit.
    private readonly List<Trial> _trials = [];
    private long _work;

    public ReadyApps Apps { get; } = new();

    /// <summary>The pods that this pass has nominated. Their victims are not deleted yet, so they stay.</summary>
    public HashSet<ScheduledPod> Nominated { get; } = [];

    public bool CanSearch => _work < Math.Max(WorkMin, (long)FullSearchesMax * state.Nodes.RowCount);

    /// <summary>Grants another share of work, so that pods cannot use up that of frameworks.</summary>
    public void ResetWork() => _work = 0;

    /// <param name="requests">What the queue gains: the pod's requests, or those of the rest of its gang.</param>
    public PreemptionRule RuleFor(PreemptingPod preemptor, ImmutableArray<ResourceAmount> requests)
    {
        // Comparing a queue or adding up a reserving pod costs a fraction of evaluating a node.
        _work += (state.Queues.Tree.All.Count + ReservationClaims.CostIn(state)) / 8;
        return ReservationClaims.RuleFor(state, preemptor, requests, history);
    }

    public SearchResult Search(PreemptionRule rule, bool includesOffers)
    {
        var source = new VictimSource(state, rule.Pod, this) { IncludesOffers = includesOffers };
        var search = new VictimSearch(state.Queues.Tree, rule, source);
        var found = search.Find(_cache);
        _work += found is null ? Math.Max(SearchCostMin, search.EvaluatedCount) : search.EvaluatedCount;
        if (found is not null) return new(rule, source, found, Obstacle.None, null);
        _cache.Remove(rule.Pod);
        var budget = search.Obstacle == Obstacle.Budget ? NameOfBudget(source, search.Protected!) : null;
        return new(rule, source, null, search.Obstacle, budget);
    }

    /// <summary>Marks the victims of a successful search, rescinds its offers and releases its nominations.</summary>
    /// <returns>The running pods to delete.</returns>
    public List<ScheduledPod> Preempt(SearchResult result)
    {
        var trial = new Trial(state);
        _trials.Add(trial);
        var evicted = new List<ScheduledPod>();
        foreach (var victim in result.Found!.Victims)
        {
            if (victim.Holder is HeldOffer offer) trial.Rescind(offer);
            // A reservation stays, and collects what the pod leaves.
            if (victim.Kind < HolderKind.Nomination) continue;
            trial.OnCommit(() => history.Record(result.Rule, victim));
            if (victim.Kind == HolderKind.Nomination) Displace(trial, (ScheduledPod)victim.Holder);
            else Evict(trial, result, victim, evicted);
        }

        // Capacity that is freed on other nodes invalidates their cached costs.
        var nodeName = state.Nodes.AttributesOf(result.Found.Row)!.Name;
        if (evicted.Exists(pod => pod.NodeName != nodeName)) _cache.Clear();
        return evicted;
    }

    /// <summary>Nominates the pod for which <see cref="Preempt"/> was called last.</summary>
    public void Nominate(ScheduledPod pod, SearchResult result)
    {
        pod.Guarantee = result.Rule.Guarantee?.Name;
        _trials[^1].Nominate(pod, result.Found!.Row);
        Nominated.Add(pod);
    }

    /// <summary>Makes the changes so far final.</summary>
    public void Commit()
    {
        foreach (var trial in _trials) trial.Commit();
        _trials.Clear();
    }

    /// <summary>Undoes the last preemption and its nomination.</summary>
    public void DiscardLast()
    {
        _trials[^1].Discard();
        _trials.RemoveAt(_trials.Count - 1);
        _cache.Clear();
    }

    private string? NameOfBudget(VictimSource source, VictimCandidate victim)
    {
        var pod = ((ScheduledPod)victim.Holder).Pod.As<Api.Kinds.Pods.Pod>();
        // A budget that allows some disruptions forbids the pod only together with others.
        var budget = source.FindBudget([], victim) ?? state.Budgets.Of(pod).FirstOrDefault();
        return budget is null ? pod.Metadata.Namespace : $"{budget.Metadata.Namespace}/{budget.Metadata.Name}";
    }

    private void Evict(Trial trial, SearchResult result, VictimCandidate victim, List<ScheduledPod> evicted)
    {
        foreach (var pod in GroupVictims.With((ScheduledPod)victim.Holder).ToList())
        {
            var app = Apps.Of(pod);
            app?.Count -= 1;
            if (app is not null) trial.OnDiscard(() => app.Count++);
            pod.IsCompanion = pod != victim.Holder;
            pod.Ground = result.Rule.GroundOf(victim);
            trial.MarkVictim(pod);
            evicted.Add(pod);
        }
    }

    private void Displace(Trial trial, ScheduledPod pod)
    {
        if (pod.IsVacated) trial.MarkVictim(pod);

        // It is pending already if an earlier victim was of the same gang.
        if (pod.Phase == SchedulingPhase.Nominated) PodHold.Lift(state, trial, pod.Unit.Gang?.Held ?? [pod]);
    }
}
