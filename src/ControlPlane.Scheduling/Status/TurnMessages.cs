using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>Explains when a pod starts that may not preempt an equal queue. Valid until the state changes.</summary>
internal sealed class TurnMessages(ClusterState state)
{
    private readonly Dictionary<PodQueue, string?> _exclusions = [];
    private readonly Dictionary<QueueNode, Dictionary<int, Int128>> _services = [];
    private readonly ServiceLoad _load = new(state);

    // The first pod of each queue that other pods keep waiting.
    private List<ScheduledPod> Rivals => field ??=
    [
        .. state.Queues.All
            .Select(queue => queue.Waiting.FirstOrDefault(state.Searches.WaitsForCapacity))
            .OfType<ScheduledPod>(),
    ];

    /// <summary>Returns whether a pod takes turns with an equal queue, whichever of the two runs pods now.</summary>
    public bool WaitsForTurn(ScheduledPod pod, Obstacle obstacle)
    {
        var hasRival = obstacle == Obstacle.Share || (obstacle == Obstacle.Priority
            && RivalsOf(pod.Queue).Any(rival => state.Searches.Of(rival)?.Obstacle >= Obstacle.Share));
        return hasRival && ExclusionOf(pod.Queue) is null && _load.LeavesCapacityFor(pod.Class);
    }

    /// <summary>Returns a sentence on why a queue gets no turn, or null if it does.</summary>
    public string? ExclusionOf(PodQueue queue)
    {
        if (_exclusions.TryGetValue(queue, out var known)) return known;
        foreach (var rival in RivalsOf(queue))
        {
            var (side, rivalSide) = queue.Node!.SidesWith(rival.Queue.Node!);
            var share = state.Queues.Tree.DominantShareOf(ServicesOf(side)) / side.Settings.Weight;
            if (share == 0 || share < ShareWith(rivalSide, rival) / rivalSide.Settings.Weight) continue;
            return _exclusions[queue] = $"It gets no turn while the services of queue \"{side.Name}\" alone use a "
                + $"larger share than queue \"{rivalSide.Name}\" would with its next pod.";
        }

        return _exclusions[queue] = null;
    }

    private IEnumerable<ScheduledPod> RivalsOf(PodQueue queue) =>
        Rivals.Where(pod => pod.Queue != queue && pod.Queue.Node!.Tier == queue.Node!.Tier);

    // The share of a rival once its pod has started, in place of one that has finished.
    private double ShareWith(QueueNode side, ScheduledPod pod)
    {
        var amounts = new Dictionary<int, Int128>(ServicesOf(side));
        foreach (var (resource, amount) in pod.Class.Requests)
        {
            amounts[resource] = amounts.GetValueOrDefault(resource) + amount;
        }

        return Math.Max(state.Queues.Tree.DominantShareOf(amounts), ReservedCapacity.ShareWithout(state, side));
    }

    // The requests of the pods that never finish.
    private Dictionary<int, Int128> ServicesOf(QueueNode side)
    {
        if (_services.TryGetValue(side, out var known)) return known;
        return _services[side] = state.Queues.All.Where(queue => side.Contains(queue.Node))
            .SelectMany(queue => queue.Assigned)
            .Where(pod => pod is { Phase: SchedulingPhase.Bound, IsService: true, IsTerminating: false })
            .SelectMany(pod => pod.Class.Requests)
            .AggregateBy(request => request.Resource, Int128.Zero, (sum, request) => sum + request.Amount)
            .ToDictionary();
    }
}
