using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>Decides which gangs and pods may reserve, and in which order. Valid until the state changes.</summary>
/// <remarks>A reservation precedes every round, so it must wait for its queue's turn like any other start.</remarks>
internal sealed class ReservationLine(ClusterState state)
{
    private readonly Dictionary<PodQueue, ScheduledPod?> _nextOf = [];

    // For each queue that has one, a pod or task that waits for capacity.
    private List<(QueueNode Queue, PodClass Class)> Rivals => field ??= [.. FindRivals()];

    /// <summary>Returns the single pods that may reserve, and the first pod of each gang that may.</summary>
    /// <param name="include">Selects among them.</param>
    public IEnumerable<ScheduledPod> Candidates(Func<ScheduledPod, bool> include)
    {
        var served = state.Queues.All.Where(queue => queue is { Node: not null, LastPlacement: not null }).ToList();
        var gangs = state.Gangs.All.Where(gang => gang.IsReady).Select(gang => gang.First!)
            .Where(pod => pod.Queue.Node is not null && include(pod))
            .Where(pod => !(HasRivalAhead(pod) || HasColleagueAhead(pod)) || IsOvertaken(pod, served));
        return gangs.Concat(state.Queues.All.SelectMany(queue => OvertakenIn(queue, served)).Where(include));
    }

    /// <summary>Orders candidates by their place, then by their queues' tiers and turns, then as in a queue.</summary>
    public IEnumerable<ScheduledPod> InOrder(IEnumerable<ScheduledPod> candidates, Func<ScheduledPod, long> placeOf)
    {
        var ranks = candidates.Order(ScheduledPod.QueueOrder)
            .GroupBy(pod => (Place: placeOf(pod), pod.Queue.Node!.Tier)).OrderBy(rank => rank.Key).ToList();
        foreach (var rank in ranks)
        {
            // Turns cannot be sorted, because each pair of queues can contend for another resource.
            var lines = rank.GroupBy(pod => pod.Queue).Select(line => line.Key.Turns.Order(line).ToList()).ToList();
            while (lines.Count > 0)
            {
                var next = lines.Aggregate((best, line) => CompareTurns(line[0], best[0]) < 0 ? line : best);
                lines.Remove(next);
                foreach (var pod in next) yield return pod;
            }
        }
    }

    private IEnumerable<ScheduledPod> OvertakenIn(PodQueue queue, List<PodQueue> served)
    {
        if (queue.Waiting.Count == 0 || queue.Node is null) return [];
        var since = queue.LastPlacement?.Sequence ?? 0;
        var later = served.FindAll(other => other.LastPlacement?.Sequence > since && MayPrecede(queue, other));
        if (queue.LastPlacement is not null) later.Add(queue);
        if (later.Count == 0) return [];
        return queue.Waiting.Where(pod => !pod.Unit.IsGang).DistinctBy(pod => (pod.Class, pod.Submitter))
            .Where(pod => state.Promotion.FindBlockingNode(pod) is null)
            .Where(pod => later.Exists(other => HasOvertaken(other.LastPlacement!.Value, pod)));
    }

    private bool IsOvertaken(ScheduledPod gang, List<PodQueue> served) =>
        served.Exists(other => HasOvertaken(other.LastPlacement!.Value, gang) && MayPrecede(gang.Queue, other));

    /// <summary>Returns whether a queue's tier and share let its pods go before those of another.</summary>
    private bool MayPrecede(PodQueue queue, PodQueue other)
    {
        if (queue == other) return true;
        if (queue.Node!.Tier != other.Node!.Tier) return queue.Node.Tier < other.Node.Tier;
        var (ownSide, otherSide) = queue.Node.SidesWith(other.Node);
        return ReservedCapacity.ShareWithout(state, ownSide) / ownSide.Settings.Weight
            < ReservedCapacity.ShareWithout(state, otherSide) / otherSide.Settings.Weight;
    }

    /// <summary>Returns whether a placement took a part of what a pod or its gang needs, and was not due.</summary>
    private bool HasOvertaken(PodPlacement placement, ScheduledPod pod)
    {
        var placed = placement.Pod;
        var isWhileWaiting = placement.Sequence > state.Searches.Of(pod)?.WaitingSince;
        if (!isWhileWaiting || !IsInWayOf(placement, pod)) return false;
        var isGang = pod.Unit.IsGang;
        var tookPart = pod.Class.Requests.Any(request => request.Resource != NodeTable.PodsResource
            && NodeTable.AmountOf(placed.Class.Requests, request.Resource) is var taken and > 0
            && request.Amount > (isGang ? 0 : taken));
        if (!tookPart) return false;
        if (placed.Queue == pod.Queue) return pod.Queue.Turns.Precedes(pod, placed);
        return pod.Queue.Node!.Tier != placed.Queue.Node!.Tier || CompareTurns(pod, placed) <= 0;
    }

    // A pod that a limit holds back competes with the pods under that limit, on any node, and with no others.
    private bool IsInWayOf(PodPlacement placement, ScheduledPod pod)
    {
        var limited = state.Queues.Tree.FindExceededLimit(pod.Queue.Node!, pod.Class.Requests)?.Queue;
        if (limited?.Contains(placement.Pod.Queue.Node) == true) return true;
        var isGang = pod.Unit.IsGang;
        return (isGang || limited is null) && pod.Class.IsAdmittedBy(state.Nodes, placement.Row);
    }

    private int CompareTurns(ScheduledPod left, ScheduledPod right) =>
        state.Queues.Tree.Turns.Compare(left.Queue.Node!, left.Class.Requests, right.Queue.Node!, right.Class.Requests);

    // Otherwise each gang of a user's backlog would reserve while the last one runs, and no colleague got a turn.
    private bool HasColleagueAhead(ScheduledPod gang)
    {
        var queue = gang.Queue;
        if (!queue.Turns.IsContested) return false;
        if (!_nextOf.TryGetValue(queue, out var next))
        {
            next = _nextOf[queue] = queue.Turns.Order(queue.Waiting)
                .FirstOrDefault(pod => state.Searches.WaitsForCapacity(pod) && CanEverStart(pod));
        }

        return next is not null && next.Submitter != gang.Submitter;
    }

    private bool HasRivalAhead(ScheduledPod gang)
    {
        var tree = state.Queues.Tree;
        var queue = gang.Queue.Node!;
        if (!tree.Past.IsKnown || tree.FindGuarantee(queue, gang.Class.Requests) is not null) return false;
        var rivals = Rivals.Concat(RunningRivalsOf(gang.Class));
        return rivals.Any(rival => rival.Queue != queue && rival.Queue.Tier == queue.Tier
            && tree.Turns.Compare(rival.Queue, rival.Class.Requests, queue, gang.Class.Requests) < 0);
    }

    // A Job creates its next pod only when one finishes, so its queue can have a backlog without a pending pod.
    private IEnumerable<(QueueNode Queue, PodClass Class)> RunningRivalsOf(PodClass wanted)
    {
        foreach (var queue in state.Queues.All)
        {
            if (queue is not { Node: { } node, LastPlacement.Pod: { IsService: false, NodeName: not null } last })
            {
                continue;
            }

            var needsTheSame = wanted.Requests.All(
                request => request.Amount == 0 || NodeTable.AmountOf(last.Class.Requests, request.Resource) > 0);
            if (needsTheSame) yield return (node, last.Class);
        }
    }

    /// <summary>Returns false for a pod of a gang that is not ready, or would not fit an empty cluster.</summary>
    /// <remarks>A victim search can report an obstacle for the first pod, although the rest fit nowhere.</remarks>
    public bool CanEverStart(ScheduledPod pod) =>
        !pod.Unit.IsGang || (pod.Unit.IsLedByPod && pod.Unit.FitsEmptyNodes(state.Nodes));

    private IEnumerable<(QueueNode Queue, PodClass Class)> FindRivals()
    {
        foreach (var queue in state.Queues.All)
        {
            var first = queue.Waiting.FirstOrDefault(pod => state.Searches.WaitsForCapacity(pod) && CanEverStart(pod));
            if (first is not null) yield return (queue.Node!, first.Class);
        }

        foreach (var framework in state.Frameworks.All.Where(one => one is { WantedCount: > 0, IsDeclining: false }))
        {
            if (state.Queues.Of(framework.Name.Namespace!).Node is not { } queue) continue;
            if (framework.Unit.FitsEmptyNode(state.Nodes)) yield return (queue, framework.Unit);
        }
    }
}
