using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Gangs;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Usage;

/// <summary>Finds the queues that a turn would help. Only those may save up turns.</summary>
internal sealed class WaitingQueues
{
    private readonly ClusterState _state;
    private readonly ServiceLoad _services;
    private readonly HashSet<(QueueNode Queue, int Resource)> _waiting = [];

    private WaitingQueues(ClusterState state)
    {
        _state = state;
        _services = new(state);
    }

    /// <summary>Returns each queue that waits for a resource, and its ancestors. Visits every pending pod.</summary>
    public static HashSet<(QueueNode Queue, int Resource)> In(ClusterState state) => new WaitingQueues(state).Find();

    private HashSet<(QueueNode Queue, int Resource)> Find()
    {
        if (ReservedCapacity.TotalIn(_state) is { } reserved) Add(reserved.Queue, reserved.Requests);
        foreach (var queue in _state.Queues.All)
        {
            var classes = queue.Waiting.Where(pod => !pod.Unit.IsGang).Select(pod => pod.Class);
            foreach (var wanted in classes.Distinct()) AddIfPossible(queue.Node, wanted);
        }

        foreach (var framework in _state.Frameworks.All.Where(framework => framework.WantedCount > 0))
        {
            AddIfPossible(_state.Queues.Of(framework.Name.Namespace!).Node, framework.Unit);
        }

        foreach (var gang in _state.Gangs.All.Where(gang => gang.IsReady)) AddIfPossible(gang);
        return _waiting;
    }

    private void AddIfPossible(QueueNode? queue, PodClass wanted)
    {
        if (queue is null || Has(queue, wanted)) return;
        if (_state.Queues.Tree.FindExceededLimit(queue, wanted.Requests) is not null) return;
        if (!_services.LeavesCapacityFor(wanted) || !wanted.SatisfiesRulesSomewhere(_state.Nodes)) return;
        Add(queue, wanted.Requests);
    }

    private void AddIfPossible(Gang gang)
    {
        if (gang.First?.Queue.Node is not { } queue) return;
        if (gang.InitialPods(pod => _services.LeavesCapacityFor(pod.Class)) is not var (pods, shape)) return;
        var classes = pods.ConvertAll(pod => pod.Class);
        if (classes.TrueForAll(wanted => Has(queue, wanted))) return;
        var places = GangReservationPlanner.Choose(_state.Nodes, classes, shape, _services.On);
        var required = places.Select(place => classes[place.Pod]).ToList();
        if (_state.Queues.Tree.FindExceededLimit(queue, PodClass.TotalOf(required)) is not null) return;
        foreach (var wanted in required) Add(queue, wanted.Requests);
    }

    private bool Has(QueueNode queue, PodClass wanted) =>
        wanted.Requests.All(request => request.Amount == 0 || _waiting.Contains((queue, request.Resource)));

    private void Add(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        foreach (var (resource, amount) in requests)
        {
            var node = amount > 0 ? queue : null;
            while (node is not null && _waiting.Add((node, resource))) node = node.Parent;
        }
    }
}
