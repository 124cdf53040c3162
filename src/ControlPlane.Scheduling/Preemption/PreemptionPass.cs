using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Preemption;
using ControlPlane.Scheduler.Rounds;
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
    private readonly Stack<Action> _undo = [];
    private readonly List<(PreemptionRule Rule, VictimCandidate Victim)> _uncommitted = [];
    private long _work;

    public ReadyApps Apps { get; } = new();

    /// <summary>The pods that this pass has nominated. Their victims are not deleted yet, so they stay.</summary>
    public HashSet<ScheduledPod> Nominated { get; } = [];

    public bool CanSearch => _work < Math.Max(WorkMin, (long)FullSearchesMax * state.Nodes.RowCount);

    /// <summary>A position for <see cref="UndoTo"/>.</summary>
    public int Mark => _undo.Count;

    /// <summary>Adds up the requests of pods.</summary>
    public static ImmutableArray<ResourceAmount> RequestsOf(IEnumerable<ScheduledPod> pods) =>
        PodClass.TotalOf(pods.Select(pod => pod.Class));

    /// <summary>Grants another share of work, so that pods cannot use up that of frameworks.</summary>
    public void ResetWork() => _work = 0;

    /// <param name="requests">What the queue gains: the pod's requests, or those of the rest of its gang.</param>
    public PreemptionRule RuleFor(PreemptingPod preemptor, ImmutableArray<ResourceAmount> requests)
    {
        // Comparing a queue or adding up a reserving pod costs a fraction of evaluating a node.
        _work += (state.Queues.Tree.All.Count + state.Reserving.Count) / 8;
        var reservation = state.Reserving.FirstOrDefault()?.Queue.Node is { } queue
            ? new Reservation(queue, RequestsOf(state.Reserving)) : null;
        if (reservation is not null && IsBehindHolder(preemptor)) requests = Including(reservation, requests);
        return new(state.Queues.Tree, preemptor, requests, history, reservation);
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
        var evicted = new List<ScheduledPod>();
        foreach (var victim in result.Found!.Victims)
        {
            if (victim.Holder is HeldOffer offer) Rescind(offer);
            // A reservation stays, and collects what the pod leaves.
            if (victim.Kind < HolderKind.Nomination) continue;
            _uncommitted.Add((result.Rule, victim));
            _undo.Push(() => _uncommitted.RemoveAt(_uncommitted.Count - 1));
            if (victim.Kind == HolderKind.Nomination) Displace((ScheduledPod)victim.Holder);
            else Evict(result, victim, evicted);
        }

        // Capacity that is freed on other nodes invalidates their cached costs.
        var nodeName = state.Nodes.AttributesOf(result.Found.Row)!.Name;
        if (evicted.Exists(pod => pod.NodeName != nodeName)) _cache.Clear();
        return evicted;
    }

    public void Nominate(ScheduledPod pod, SearchResult result)
    {
        pod.Guarantee = GuaranteeOf(result);
        state.Nominate(pod, result.Found!.Row);
        Nominated.Add(pod);
        _undo.Push(() => state.Release(pod));
    }

    /// <summary>Returns the name of the guarantee that caps the victims' grace periods, or null.</summary>
    public string? GuaranteeOf(SearchResult result) => state.IsolatesTenants ? result.Rule.Guarantee?.Name : null;

    /// <summary>Makes the changes so far final.</summary>
    public void Commit()
    {
        foreach (var (rule, victim) in _uncommitted) history.Record(rule, victim);
        _uncommitted.Clear();
        _undo.Clear();
    }

    public void UndoTo(int mark)
    {
        while (_undo.Count > mark) _undo.Pop()();
        _cache.Clear();
    }

    // Otherwise a queue claims its share twice. Its backlog preempts other queues, whose replacements then take the
    // reserved capacity by right, and the holder never starts.
    private bool IsBehindHolder(PreemptingPod pod)
    {
        var holder = state.Reserving.First();
        return state.Features.HasLastingReservations && pod.Queue == holder.Queue.Node && !pod.IsService
            && !pod.Outranks(holder.Priority, holder.IsCritical);
    }

    private static ImmutableArray<ResourceAmount> Including(
        Reservation reservation, ImmutableArray<ResourceAmount> requests) =>
    [
        .. from request in requests
           where request.Amount > 0
           let total = (Int128)request.Amount + NodeTable.AmountOf(reservation.Requests, request.Resource)
           select request with { Amount = long.CreateSaturating(total) },
    ];

    private string? NameOfBudget(VictimSource source, VictimCandidate victim)
    {
        var pod = ((ScheduledPod)victim.Holder).Pod.As<Api.Kinds.Pods.Pod>();
        // A budget that allows some disruptions forbids the pod only together with others.
        var budget = source.FindBudget([], victim) ?? state.Budgets.Of(pod).FirstOrDefault();
        return budget is null ? pod.Metadata.Namespace : $"{budget.Metadata.Namespace}/{budget.Metadata.Name}";
    }

    private void Evict(SearchResult result, VictimCandidate victim, List<ScheduledPod> evicted)
    {
        foreach (var pod in result.Source.Groups.With((ScheduledPod)victim.Holder).ToList())
        {
            var app = Apps.Of(pod);
            app?.Count -= 1;
            pod.IsCompanion = pod != victim.Holder;
            pod.Ground = result.Rule.GroundOf(victim);
            state.SetVictim(pod, true);
            evicted.Add(pod);
            _undo.Push(() =>
            {
                state.SetVictim(pod, false);
                app?.Count += 1;
            });
        }
    }

    private void Rescind(HeldOffer offer)
    {
        state.Offers.End(offer, OfferEnd.Rescinded);
        _undo.Push(() => state.Offers.Reinstate(offer));
    }

    private void Displace(ScheduledPod pod)
    {
        if (pod.IsVacated)
        {
            state.SetVictim(pod, true);
            _undo.Push(() => state.SetVictim(pod, false));
            return;
        }

        // An earlier victim was of the same gang.
        if (pod.Phase != SchedulingPhase.Nominated) return;
        var lifted = LiftedNominations.Of(state, pod.Gang?.StartsWith?.Reserved ?? [pod]);
        _undo.Push(lifted.Restore);
    }
}
