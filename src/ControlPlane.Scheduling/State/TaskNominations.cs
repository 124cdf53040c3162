using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>Capacity for one task of a framework, on a node that preempted pods must leave first.</summary>
/// <param name="guarantee">The name of the queue whose guarantee it claims, or null.</param>
internal sealed class TaskNomination(ScheduledFramework framework, PodClass size, string nodeName, string? guarantee)
{
    public ScheduledFramework Framework => framework;

    public PodClass Size => size;

    public string NodeName => nodeName;

    public string? Guarantee => guarantee;

    public GpuSet Gpus { get; set; }

    /// <summary>The queue that it is charged to, or null if that was deleted.</summary>
    public QueueNode? Queue { get; set; }
}

/// <summary>
/// Holds what preemption frees for frameworks, so that the victims' replacements cannot take it, and then offers it.
/// </summary>
internal sealed class TaskNominations(ClusterState state)
{
    private readonly HashSet<TaskNomination> _all = [];
    private QueueTree _tree = state.Queues.Tree;

    public IReadOnlyCollection<TaskNomination> All => _all;

    public void Add(TaskNomination task)
    {
        _all.Add(task);
        task.Framework.NominatedCount++;
        task.Gpus = state.Nodes.Allocate(state.Nodes.RowOf(task.NodeName), task.Size.Requests);
        Charge(task);
        state.Offers.Version++;
    }

    /// <summary>Call before a node is removed from the table.</summary>
    public void RemoveOn(string nodeName) => _all.Where(task => task.NodeName == nodeName).ToList().ForEach(Remove);

    /// <summary>Charges the nominations again if the queue tree was rebuilt.</summary>
    public void Refresh()
    {
        if (_tree == state.Queues.Tree) return;
        _tree = state.Queues.Tree;
        foreach (var task in _all) Charge(task);
    }

    /// <summary>Offers the capacity that has become free, and drops the nominations that cannot succeed.</summary>
    /// <returns>Whether it made an offer.</returns>
    public bool Promote()
    {
        if (_all.Count == 0) return false;
        var nodes = state.Nodes;
        var ready = new List<TaskNomination>();
        foreach (var task in _all.ToList())
        {
            var row = nodes.RowOf(task.NodeName);
            var isPossible = task.Queue is not null && task.Framework.StillWants(task.Size, task.NodeName)
                && task.Framework.Size.IsAdmittedBy(nodes, row);
            var held = new NominatedCapacity(state, task.Size, task.Queue, task.NodeName);
            var isFree = false;
            if (isPossible) task.Gpus = held.Check(task.Gpus, out isFree);
            if (isFree)
            {
                ready.Add(task);
            }
            else if (!isPossible || !held.IsBeingFreed)
            {
                Remove(task);
            }
        }

        foreach (var own in ready.GroupBy(task => task.Framework))
        {
            var round = new OfferRound(state, []);
            foreach (var task in own)
            {
                Remove(task);
                round.PlaceOn(own.Key, task.Queue!, nodes.RowOf(task.NodeName), task.Gpus);
            }

            round.Finish();
        }

        return ready.Count > 0;
    }

    private void Remove(TaskNomination task)
    {
        _all.Remove(task);
        task.Framework.NominatedCount--;
        state.Nodes.Release(state.Nodes.RowOf(task.NodeName), task.Size.Requests, task.Gpus);
        if (task.Queue is not null) _tree.Release(task.Queue, task.Size.Requests);
        state.Offers.Version++;
    }

    private void Charge(TaskNomination task)
    {
        task.Queue = state.Queues.Of(task.Framework.Name.Namespace!).Node;
        if (task.Queue is not null) _tree.Allocate(task.Queue, task.Size.Requests);
    }
}
