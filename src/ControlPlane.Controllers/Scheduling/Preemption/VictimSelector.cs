using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Controllers.Scheduling.Status;
using ControlPlane.Scheduler.Preemption;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>A preemption decision: a pod and the victims that must terminate before it fits.</summary>
/// <param name="Pod">The preempting pod.</param>
/// <param name="Message">The reason why it was pending.</param>
internal sealed record PreemptionDecision(ScheduledPod Pod, string Message, IReadOnlyList<ScheduledPod> Victims);

/// <summary>
/// Selects preemption victims for pods that do not fit: lower-priority pods of the same queue, and pods with which
/// other queues exceed their share.
/// </summary>
internal sealed partial class VictimSelector(TimeProvider time)
{
    // A search over all nodes takes milliseconds in a large cluster, and a repeat for the same pod class much less. One
    // pass does the work of at most this many full searches and leaves the rest to the next pass.
    private const int FullSearchesMax = 20;

    // The minimum cost of a search, in nodes scanned, even if all its results are cached.
    private const int SearchCostMin = 20;

    // A gang needs one search per pod. Larger gangs do not preempt. They reserve capacity as it becomes free.
    private const int GangSizeMax = 200;

    // A queue's entitlement changes with every new pod, so failed searches are retried periodically.
    private static readonly TimeSpan FailuresLifetime = TimeSpan.FromSeconds(1);

    private readonly HashSet<ScheduledPod> _victims = [];

    // Failed searches, cached until a change that could make them succeed.
    private readonly HashSet<(PodQueue, PodClass, int)> _failures = [];
    private readonly HashSet<Gang> _failedGangs = [];
    private long _failuresVersion;
    private long _failuresSince;
    private long _scannedCount;

    /// <summary>Whether the last pass stopped before trying every pod.</summary>
    public bool HasMore { get; private set; }

    /// <summary>The pods within a guarantee for which the last pass found no node, one for each class.</summary>
    public List<ScheduledPod> Starved { get; } = [];

    /// <summary>
    /// Chooses nodes for the pending pods that may preempt, and nominates them there. Does not delete any pod.
    /// </summary>
    public List<PreemptionDecision> Choose(ClusterState state)
    {
        _victims.RemoveWhere(victim => victim.Phase == SchedulingPhase.Untracked);
        var evictions = new List<PreemptionDecision>();
        var explanations = new Dictionary<PodClass, FitDiagnosis>();
        var shares = new QueueShares(state);
        _scannedCount = 0;
        ForgetFailures(state);
        Starved.Clear();
        // The production tier first, then the queue with the smallest dominant share.
        var queues = state.Queues.All.Where(queue => queue.Node is not null && queue.Waiting.Count > 0)
            .OrderBy(queue => queue.Node!.Tier)
            .ThenBy(queue => state.Queues.Tree.DominantShareOf(state.Queues.Tree.UsageOf(queue.Node!))).ToList();
        foreach (var queue in queues)
        {
            while (CanSearch(state) && NextOf(state, queue, shares) is var (pod, preemptor))
            {
                var eviction = SearchWithinBudget(state, shares, preemptor);
                // A pod that may only displace revocable pods has no claim to offered capacity.
                if (eviction is null
                    || (eviction.Victims.IsEmpty && !preemptor.IsCovered && pod.Priority <= queue.LowestPriority))
                {
                    _failures.Add((queue, pod.Class, pod.Priority));
                    if (pod.Guarantee is not null) Starved.Add(pod);
                    continue;
                }

                var message = PendingReason.Of(state, pod, explanations).Text;
                SetVictims(state, eviction.Victims);
                state.Nominate(pod, eviction.Row);
                shares.Replace(eviction.Victims, pod);
                evictions.Add(new(pod, message, eviction.Victims));
            }
        }

        HasMore = !CanSearch(state);
        return evictions;
    }

    /// <summary>Selects victims for all pods of a gang that must start together, or for none of them.</summary>
    /// <param name="evictions">Receives the decisions. Must be empty.</param>
    public bool TryPreemptFor(ClusterState state, Gang gang, List<PreemptionDecision> evictions)
    {
        if (!_failedGangs.Add(gang)
            || gang.InitialPods(pod => pod.Pod.As<Pod>().Spec.PreemptionPolicy != "Never") is not var (pods, shape)
            || pods.Count > GangSizeMax)
        {
            return false;
        }

        var before = state.Nodes.AvailabilityVersion;
        var explanations = new Dictionary<PodClass, FitDiagnosis>();
        QueueShares? shares = null;
        // Searching every topology domain would take too long.
        if (shape.TryPlace(index => PreemptFor(pods[index]), UndoLast, triesDomains: false))
        {
            _failedGangs.Remove(gang);
            return true;
        }

        state.Nodes.AvailabilityVersion = before;
        return false;

        bool PreemptFor(ScheduledPod pod)
        {
            shares ??= new(state);
            var preemptor = PreemptorOf(state, shares.Of(pod.Queue)!, pod);
            if (Search(state, shares, preemptor, out _) is not { } found) return false;
            evictions.Add(new(pod, PendingReason.Of(state, pod, explanations).Text, found.Victims));
            SetVictims(state, found.Victims);
            state.Reserve(pod, found.Row);
            shares.Replace(found.Victims, pod);
            return true;
        }

        void UndoLast()
        {
            var (pod, _, victims) = evictions[^1];
            evictions.RemoveAt(evictions.Count - 1);
            foreach (var victim in victims) state.SetVictim(victim, false);
            _victims.ExceptWith(victims);
            state.Release(pod);
            shares = null;
        }
    }

    private bool CanSearch(ClusterState state) =>
        _scannedCount < (long)FullSearchesMax * Math.Max(SearchCostMin, state.Nodes.RowCount);

    private PreemptionCandidate<ScheduledPod>? SearchWithinBudget(
        ClusterState state, QueueShares shares, PreemptingPod preemptor)
    {
        var found = Search(state, shares, preemptor, out var count);
        _scannedCount += Math.Max(SearchCostMin, count);
        return found;
    }

    private void SetVictims(ClusterState state, IReadOnlyList<ScheduledPod> victims)
    {
        foreach (var victim in victims) state.SetVictim(victim, true);
        _victims.UnionWith(victims);
    }

    private void ForgetFailures(ClusterState state)
    {
        var version = state.Nodes.AvailabilityVersion + state.Budgets.Version;
        if (version == _failuresVersion && time.GetElapsedTime(_failuresSince) < FailuresLifetime) return;
        _failures.Clear();
        _failedGangs.Clear();
        _failuresVersion = version;
        _failuresSince = time.GetTimestamp();
    }

    /// <summary>Returns the first pending pod of a queue that may preempt and has not been tried.</summary>
    private (ScheduledPod Pod, PreemptingPod Preemptor)? NextOf(ClusterState state, PodQueue queue, QueueShares shares)
    {
        if (queue.Waiting.Count == 0) return null;
        var displaces = queue.Node!.Tier != QueueTier.Preemptible && state.Queues.Tree.HasRevocableUsage;
        // Offers can be rescinded, and a guarantee can cap the grace period of terminating pods.
        var canReclaim = displaces || state.Offers.All.Count > 0
            || (state.Terminating.Count > 0 && state.HasGuarantee(queue));

        // A lone queue is entitled to the whole cluster. Return early, because the rest scans every running pod.
        if (!canReclaim && shares.Entitled.Count < 2 && queue.Waiting.First().Priority <= queue.LowestPriority)
        {
            return null;
        }

        var coverage = shares.Of(queue)!;
        var haveBorrowers = canReclaim || state.Queues.Tree.HasRevocableUsage || shares.HaveBorrowers;
        foreach (var pod in queue.Waiting)
        {
            // Pending pods are sorted by priority.
            if (!haveBorrowers && pod.Priority <= queue.LowestPriority) return null;
            if (pod.Gang?.StartsWith is not null || pod.Pod.As<Pod>().Spec.PreemptionPolicy == "Never"
                || _failures.Contains((queue, pod.Class, pod.Priority)))
            {
                continue;
            }

            var preemptor = PreemptorOf(state, coverage, pod);
            if (!displaces && !preemptor.IsCovered && pod.Priority <= queue.LowestPriority) continue;
            // Terminating pods will free capacity under the limit. Wait for them to learn how much more is needed.
            if (state.Queues.Tree.FindExceededLimit(queue.Node!, pod.Class.Requests) is var (limited, _)
                && state.Terminating.Any(leaving => limited.Contains(leaving.Queue.Node)))
            {
                if (pod.Guarantee is not null && !Starved.Exists(other => other.Class == pod.Class)) Starved.Add(pod);
                continue;
            }

            return (pod, preemptor);
        }

        return null;
    }

    private static PreemptingPod PreemptorOf(ClusterState state, Coverage<ScheduledPod> coverage, ScheduledPod pod)
    {
        var preemptor = coverage.PreemptorOf(pod.Class, pod.Priority);
        var guarantee = preemptor.IsCovered ? state.GuaranteeOf(pod) : null;
        pod.Guarantee = guarantee?.Name;
        return guarantee is null ? preemptor : preemptor with { Guarantee = guarantee };
    }

    private PreemptionCandidate<ScheduledPod>? Search(
        ClusterState state, QueueShares shares, PreemptingPod preemptor, out int scannedCount)
    {
        var groupVictims = new GroupVictims(preemptor, HolderOf, pod => state.Budgets.Of(pod.Pod.As<Pod>()).Any());
        var found = VictimSearch.Find(state.Queues.Tree, preemptor, HoldersOn,
            (chosen, next) => next.Class.IsRevocable || AreAllowed(state, groupVictims, chosen, next),
            shares.Memory, out scannedCount);
        if (found is null || !found.Victims.Any(groupVictims.Has)) return found;
        // Capacity is freed on other nodes too, which invalidates the cached results.
        shares.Memory.Clear();
        return found with { Victims = [.. found.Victims.SelectMany(groupVictims.With).Distinct()] };

        IEnumerable<VictimCandidate<ScheduledPod>> HoldersOn(int row) =>
            from other in state.PodsOn(state.Nodes.AttributesOf(row)!.Name)
            where other.Phase == SchedulingPhase.Bound && (other.IsTerminating || groupVictims.MayPreempt(other))
            where other.Class.IsRevocable || !preemptor.Class.IsRevocable
            let companionCount = groupVictims.Has(other) ? other.Gang!.DisruptedWith!.AssignedCount - 1 : 0
            select HolderOf(other) with { CompanionCount = companionCount };

        VictimCandidate<ScheduledPod> HolderOf(ScheduledPod pod) => new(pod, pod.Class, pod.Queue.Node, pod.Priority,
            -pod.AssignedAt, !shares.IsShared(pod) || shares.Of(pod.Queue)?.IsBorrowing(pod) == true, pod.IsTerminating)
        {
            Gpus = pod.Gpus,
        };
    }

    /// <summary>Returns whether the disruption budgets allow a pod to be preempted together with its group.</summary>
    private bool AreAllowed(ClusterState state, GroupVictims groupVictims, IReadOnlyCollection<ScheduledPod> chosen,
        ScheduledPod next)
    {
        if (!groupVictims.Has(next) && !chosen.Any(groupVictims.Has)) return IsAllowed(state, chosen, next);
        if (groupVictims.Has(next) && !groupVictims.HaveBudget(next)) return true;
        var all = chosen.SelectMany(groupVictims.With).ToHashSet();
        foreach (var pod in groupVictims.With(next))
        {
            if (all.Contains(pod)) continue;
            if (!IsAllowed(state, all, pod)) return false;
            all.Add(pod);
        }

        return true;
    }

    /// <summary>
    /// Returns whether the disruption budgets allow one more victim in addition to those already chosen.
    /// </summary>
    private bool IsAllowed(ClusterState state, IReadOnlyCollection<ScheduledPod> chosen, ScheduledPod next)
    {
        foreach (var budget in state.Budgets.Of(next.Pod.As<Pod>()))
        {
            if (budget.Status.ObservedGeneration < budget.Metadata.Generation
                || budget.Status.DisruptionsAllowed <= chosen.Concat(_victims).Count(victim => Covers(budget, victim)))
            {
                return false;
            }
        }

        return true;

        static bool Covers(PodDisruptionBudget budget, ScheduledPod pod) =>
            budget.Metadata.Namespace == pod.Pod.Namespace && budget.Covers(pod.Pod.As<Pod>().Metadata.Labels);
    }
}
