using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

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
/// Holds what preemption frees for frameworks, so that the victims' replacements cannot take it.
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

    public void Remove(TaskNomination task)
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
