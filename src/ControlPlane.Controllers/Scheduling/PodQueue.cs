using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>The pods of one queue.</summary>
/// <param name="name">The name by which namespaces mean it.</param>
/// <param name="node">Its place in the tree. Null: there is no such queue, and its pods wait until there is.</param>
internal sealed class PodQueue(string name, QueueNode? node)
{
    private readonly SortedSet<ScheduledPod> _waiting = new(ScheduledPod.QueueOrder);
    private readonly SortedSet<ScheduledPod> _holders = new(ScheduledPod.HolderOrder);

    private readonly Dictionary<PodClass, int> _classes = [];

    public string Name => name;

    public QueueNode? Node => node;

    /// <summary>The most pods that may overtake one that fits badly. 0: the pods choose in their order.</summary>
    public int OvertakingMax { get; init; }

    /// <summary>In the order of choosing.</summary>
    public IReadOnlyCollection<ScheduledPod> Waiting => _waiting;

    /// <summary>The pods that have a node: the important ones first, then those that got theirs earlier.</summary>
    public IReadOnlyCollection<ScheduledPod> Holders => _holders;

    /// <summary>The lowest priority among the queue's pods that have a node. Without any, the highest there
    /// is.</summary>
    public int LowestPriority => _holders.Max?.Priority ?? int.MaxValue;

    /// <summary>The number of waiting pods of each class.</summary>
    public IReadOnlyDictionary<PodClass, int> Classes => _classes;

    /// <summary>The amount of each resource that the waiting pods ask for together.</summary>
    /// <param name="nodes">Leaves out pods that no node could take if it were empty. Null: all count.</param>
    public Dictionary<int, Int128> Asked(NodeTable? nodes = null)
    {
        var sum = new Dictionary<int, Int128>();
        foreach (var (wanted, count) in _classes)
        {
            if (nodes is not null && !wanted.IsPossible(nodes)) continue;
            foreach (var (resource, amount) in wanted.Requests)
            {
                sum[resource] = sum.GetValueOrDefault(resource) + (count * (Int128)amount);
            }
        }

        return sum;
    }

    /// <summary>Counts a pod that has a node.</summary>
    public void Hold(ScheduledPod pod) => _holders.Add(pod);

    /// <summary>Counts it no more.</summary>
    public void Release(ScheduledPod pod) => _holders.Remove(pod);

    public void Add(ScheduledPod pod)
    {
        if (_waiting.Add(pod)) Count(pod, 1);
    }

    public void Remove(ScheduledPod pod)
    {
        if (_waiting.Remove(pod)) Count(pod, -1);
    }

    /// <summary>Puts a waiting pod into another class. Its place among the others stays.</summary>
    public void Change(ScheduledPod pod, PodClass next)
    {
        Count(pod, -1);
        pod.Class = next;
        Count(pod, 1);
    }

    private void Count(ScheduledPod pod, int change)
    {
        var count = _classes.GetValueOrDefault(pod.Class) + change;
        if (count == 0) _classes.Remove(pod.Class);
        else _classes[pod.Class] = count;
    }
}
