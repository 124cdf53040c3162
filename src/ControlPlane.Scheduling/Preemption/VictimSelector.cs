using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>A preemption decision: a pod and the victims that must terminate before it fits.</summary>
/// <param name="Pod">The preempting pod.</param>
/// <param name="Reason">Why it was pending, without advice.</param>
internal sealed record PreemptionDecision(ScheduledPod Pod, PendingReason Reason, IReadOnlyList<ScheduledPod> Victims);

/// <summary>The victims that must terminate before a framework gets an offer for one task.</summary>
internal sealed record TaskPreemption(TaskNomination Task, IReadOnlyList<ScheduledPod> Victims);

/// <summary>
/// Decides in which order pending pods, gangs and frameworks search for victims, and nominates those that find some.
/// </summary>
internal sealed partial class VictimSelector
{
    // A gang needs one search per pod. Larger gangs do not preempt. They reserve capacity as it becomes free.
    private const int GangSizeMax = 200;

    // Up to this many nodes, a pod without any claim is searched for anyway, to name the exact obstacle.
    private const int ExplainedNodesMax = 200;

    private readonly PreemptionHistory _history = new();
    private readonly FailedSizes _failedSizes = new();
    private readonly Dictionary<PodClass, FitDiagnosis> _explanations = [];
    private PreemptionPass? _pass;
    private HashSet<QueueNode?> _offeredTo = [];
    private bool _takesTurns;

    /// <summary>Whether the last pass stopped before trying everything.</summary>
    public bool HasMore { get; private set; }

    private PreemptionPass Pass => _pass ?? throw new InvalidOperationException("Call Choose first.");

    /// <summary>
    /// Starts a pass. Chooses nodes for the pending pods and gangs that may preempt, and nominates them there. Does not
    /// delete any pod.
    /// </summary>
    public List<PreemptionDecision> Choose(ClusterState state)
    {
        var hasExpired = _history.Advance(state.Uptime);
        if (state.Searches.StartPass(state.SearchVersion, hasExpired)) _failedSizes.Clear();
        _pass = new(state, _history);
        _explanations.Clear();
        _offeredTo = [.. state.Offers.All.Select(state.Offers.QueueOf)];
        _takesTurns = HasMore;
        HasMore = false;
        var decisions = new List<PreemptionDecision>();
        // One pod at a time, so that two queues that reclaim at once do not take from each other.
        var turns = new PriorityQueue<Queue<(ScheduledPod Pod, SearchRecord Record)>, QueueTurn>();
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not null) Enqueue(UntriedOf(state, queue));
        }

        while (turns.TryDequeue(out var line, out _))
        {
            HasMore = !Pass.CanSearch;
            if (HasMore) break;
            var (pod, record) = line.Dequeue();
            TryPreemptFor(state, pod, record, decisions);
            Enqueue(line);
        }

        return decisions;

        void Enqueue(Queue<(ScheduledPod Pod, SearchRecord Record)> line)
        {
            while (line.TryPeek(out var next) && HasFailed(state, next.Record)) line.Dequeue();
            if (line.TryPeek(out var first)) turns.Enqueue(line, TurnOf(state, first.Pod, first.Record));
        }
    }

    private static bool HasFailed(ClusterState state, SearchRecord record) => record.FailedIn == state.Searches.Epoch;

    private long TurnOf(SearchRecord record) => _takesTurns ? record.Turn : 0;

    private QueueTurn TurnOf(ClusterState state, ScheduledPod pod, SearchRecord record)
    {
        var tree = state.Queues.Tree;
        var queue = pod.Queue.Node!;
        var isGuaranteed = tree.FindGuarantee(queue, pod.Class.Requests) is not null
            || (queue.NearestGuaranteed is not null && IsHopeless(state, pod));
        var share = ReservedCapacity.ShareWithout(state, queue) / queue.Settings.Weight;
        return new(TurnOf(record), !pod.IsCritical, !isGuaranteed, queue.Tier, share);
    }

    // Such a pod is tried early, so that the guaranteed pods behind it keep their place among the queues.
    private static bool IsHopeless(ClusterState state, ScheduledPod pod)
    {
        if (pod.NodeName is not null) return false;
        return !pod.Class.FitsEmptyNode(state.Nodes) || !pod.Class.SatisfiesRulesSomewhere(state.Nodes)
            || !new ReservationLine(state).CanEverStart(pod);
    }

    /// <summary>Returns the pods whose search has not failed since the last change, one for each gang.</summary>
    private Queue<(ScheduledPod Pod, SearchRecord Record)> UntriedOf(ClusterState state, PodQueue queue)
    {
        var holder = ReservedCapacity.LeaderIn(state, queue);
        var pods = queue.Waiting.Where(pod => pod.Unit.IsLedByPod);
        return new(from pod in queue.Turns.Order(pods).Concat(holder)
                   let record = state.Searches.Use(SearchLog.KeyOf(pod))
                   where !HasFailed(state, record)
                   orderby TurnOf(record), pod.Priority descending
                   select (pod, record));
    }

    private void TryPreemptFor(
        ClusterState state, ScheduledPod pod, SearchRecord record, List<PreemptionDecision> decisions)
    {
        var trial = new Trial(state);
        var isLifted = ReservationClaims.TryLiftOwn(state, trial, pod, GangSizeMax);

        // Pods of its size may have failed only because of that reservation.
        if (isLifted) _failedSizes.Clear();
        var failure = pod.Unit.Gang is { } gang
            ? TryPreemptFor(state, gang, decisions) : TryPreemptFor(state, pod, decisions);
        if (failure?.Obstacle < Obstacle.Reservation && !pod.Unit.IsGang && ReservedCapacity.Blocks(state, pod))
        {
            failure = new(Obstacle.Reservation);
        }

        if (failure is null) trial.Commit();
        else trial.Discard();
        Record(state, record, failure);
        if (failure is null) state.Searches.OnNominated(record);
    }

    /// <param name="failure">Null after a success.</param>
    private void Record(ClusterState state, SearchRecord record, SearchFailure? failure)
    {
        Pass.Commit();
        if (failure?.Obstacle != record.Obstacle) state.OnObstacleChanged();
        record.Obstacle = failure?.Obstacle;
        record.Budget = failure?.Budget;
        record.Turn = state.Searches.Pass;
        record.WaitingSince = failure is null ? null : record.WaitingSince ?? state.PlacementCount;
        if (failure is not null) record.FailedIn = state.Searches.Epoch;
    }

    /// <returns>Null if the pod was nominated.</returns>
    private SearchFailure? TryPreemptFor(ClusterState state, ScheduledPod pod, List<PreemptionDecision> decisions)
    {
        if (!pod.Class.FitsEmptyNode(state.Nodes)) return new(Obstacle.None);
        var rule = Pass.RuleFor(pod.AsPreemptor, pod.Class.Requests);
        var hasClaim = HasClaim(rule, pod.Queue, out var obstacle);
        if (!hasClaim && state.Nodes.RowCount > ExplainedNodesMax)
        {
            return new(pod.Class.SatisfiesRulesSomewhere(state.Nodes) ? obstacle : Obstacle.None);
        }

        if (hasClaim && _failedSizes.Find(rule.Pod) is { } known) return known;
        var result = Pass.Search(rule, includesOffers: true);
        if (IsHeldBack(state, pod, result))
        {
            // What the search takes for free is in use by a borrower.
            return new(Obstacle.None);
        }

        // Without a claim, the round decides who gets the capacity of terminating pods.
        if (hasClaim && result.Found is not null)
        {
            decisions.Add(Nominate(state, pod, result));
            return null;
        }

        var failure = new SearchFailure(result.Obstacle, result.Budget);
        if (hasClaim) _failedSizes.Add(rule.Pod, failure);
        return failure;
    }

    // No round has tried a reserved node, so it has held no pod back yet.
    private static bool IsHeldBack(ClusterState state, ScheduledPod pod, SearchResult result)
    {
        if (result.Found is not { } found) return false;
        if (found.Victims.Count == 0) return state.Promotion.FindBlockingNode(pod) is not null;
        return found.Victims.All(victim => victim.Kind == HolderKind.Reservation)
            && state.Promotion.WouldDisplace(pod, found.Row);
    }

    /// <summary>Selects victims for all pods of a gang that must start together, or for none of them.</summary>
    private SearchFailure? TryPreemptFor(ClusterState state, Gang gang, List<PreemptionDecision> decisions)
    {
        if (gang.InitialPods(pod => pod.Class.FitsEmptyNode(state.Nodes)) is not var (pods, shape)
            || pods.Count > GangSizeMax)
        {
            return new(Obstacle.None);
        }

        if (!HasClaim(RuleFor(0), pods[0].Queue, out var obstacle)) return new(obstacle);
        var failure = new SearchFailure(Obstacle.None);
        // The domain of the cheapest single victim is usually the best one, but need not have room for all.
        if (shape.TryPlace(PreemptFor, UndoLast, triesDomains: false)
            || (pods.Exists(pod => pod.Gang!.SelfAndAncestors.Any(one => one.Together is not null))
                && shape.TryPlace(PreemptFor, UndoLast)))
        {
            return null;
        }

        return failure;

        // Which of a composite's groups will start is not known in advance.
        PreemptionRule RuleFor(int index) => Pass.RuleFor(pods[index].AsPreemptor, ScheduledPod.RequestsOf(
            pods.Skip(index).TakeWhile(pod => pod.Gang == pods[index].Gang)));

        bool PreemptFor(int index)
        {
            var result = Pass.Search(RuleFor(index), includesOffers: true);
            if (result.Obstacle > failure.Obstacle) failure = new(result.Obstacle, result.Budget);
            if (result.Found is null) return false;
            decisions.Add(Nominate(state, pods[index], result));
            return true;
        }

        void UndoLast()
        {
            decisions.RemoveAt(decisions.Count - 1);
            Pass.DiscardLast();
        }
    }

    private PreemptionDecision Nominate(ClusterState state, ScheduledPod pod, SearchResult result)
    {
        var reason = PendingReason.OfPreemptor(state, pod, _explanations);
        var victims = Pass.Preempt(result);
        if (result.Rule.Pod.Class != pod.Class) pod.Queue.ChangeClass(pod, result.Rule.Pod.Class);
        Pass.Nominate(pod, result);
        pod.HasPreempted = victims.Count > 0;
        return new(pod, reason, victims);
    }

    /// <summary>Returns false if a search, which looks at every running pod, certainly finds no victim.</summary>
    private bool HasClaim(PreemptionRule rule, PodQueue queue, out Obstacle obstacle)
    {
        if (rule.HasClaimOnOtherQueues(out obstacle)) return true;
        if (obstacle == Obstacle.None && queue.Assigned.Count > 0) obstacle = Obstacle.Priority;
        return rule.Pod.Priority > queue.LowestPriority || _offeredTo.Contains(queue.Node);
    }

    /// <summary>The order between queues. The smallest goes first.</summary>
    private readonly record struct QueueTurn(long Turn, bool IsOrdinary, bool Borrows, QueueTier Tier, double Share)
        : IComparable<QueueTurn>
    {
        public int CompareTo(QueueTurn other) => (Turn, IsOrdinary, Borrows, (int)Tier, Share)
            .CompareTo((other.Turn, other.IsOrdinary, other.Borrows, (int)other.Tier, other.Share));
    }
}
