using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>The pods of one queue.</summary>
/// <param name="name">The name by which namespaces refer to the queue.</param>
/// <param name="node">
/// The queue's node in the tree. Null if the queue does not exist, in which case its pods stay pending.
/// </param>
internal sealed class PodQueue(string name, QueueNode? node)
{
    private readonly SortedSet<ScheduledPod> _waiting = new(ScheduledPod.QueueOrder);
    private readonly SortedSet<ScheduledPod> _assigned = new(ScheduledPod.AssignedOrder);

    private readonly Dictionary<PodClass, int> _classes = [];

    // By the UID of a pod, the number of assigned pods that it owns.
    private readonly Dictionary<string, int> _dependentCounts = [];

    public string Name => name;

    public QueueNode? Node => node;

    /// <summary>The maximum number of pods that may overtake a pod that packs badly. 0 disables overtaking.</summary>
    public int OvertakingMax { get; init; }

    /// <summary>The maximum run time that it or an ancestor sets, or null.</summary>
    public long? RunTimeMaxSeconds { get; init; }

    public required SubmitterTurns Turns { get; init; }

    /// <summary>Whether any pod that got a node had a submitter.</summary>
    public bool HasSubmitters { get; private set; }

    /// <summary>The pending pods, by priority and age. <see cref="Turns"/> gives the scheduling order.</summary>
    public IReadOnlyCollection<ScheduledPod> Waiting => _waiting;

    /// <summary>The pods that have a node, by descending priority and then by time of placement.</summary>
    public IReadOnlyCollection<ScheduledPod> Assigned => _assigned;

    /// <summary>
    /// The lowest priority among the pods that have a node, or <c>int.MaxValue</c> if there are none.
    /// </summary>
    public int LowestPriority => _assigned.Max?.Priority ?? int.MaxValue;

    /// <summary>The last of its pods that a round has placed on regular capacity, or null.</summary>
    public PodPlacement? LastPlacement { get; set; }

    /// <summary>The number of pending pods in each class.</summary>
    public IReadOnlyDictionary<PodClass, int> Classes => _classes;

    /// <summary>The number of pending pods that belong to a group.</summary>
    public int GroupedCount { get; private set; }

    /// <summary>Returns the total requests of the pending pods, by resource.</summary>
    public Dictionary<int, Int128> Requested()
    {
        var sum = new Dictionary<int, Int128>();
        foreach (var (wanted, count) in _classes)
        {
            foreach (var (resource, amount) in wanted.Requests)
            {
                sum[resource] = sum.GetValueOrDefault(resource) + (count * (Int128)amount);
            }
        }

        return sum;
    }

    /// <summary>Adds a pod that has a node.</summary>
    public void AddAssigned(ScheduledPod pod)
    {
        _assigned.Add(pod);
        CountDependent(pod, 1);
        Turns.CountHeld(pod, 1);
        HasSubmitters |= pod.Submitter.Length > 0;
        if (pod.Phase != SchedulingPhase.Nominated) Turns.OnStarted(pod);
    }

    /// <summary>Removes a pod that had a node.</summary>
    public void RemoveAssigned(ScheduledPod pod)
    {
        _assigned.Remove(pod);
        CountDependent(pod, -1);
        Turns.CountHeld(pod, -1);
    }

    /// <summary>Returns whether a pod owns one that has a node.</summary>
    public bool HasDependents(ScheduledPod pod) => _dependentCounts.ContainsKey(pod.Pod.Uid);

    public void Add(ScheduledPod pod)
    {
        if (_waiting.Add(pod)) Count(pod, 1);
    }

    public void Remove(ScheduledPod pod)
    {
        if (_waiting.Remove(pod)) Count(pod, -1);
    }

    /// <summary>Moves a pending pod to another class without changing its position.</summary>
    public void ChangeClass(ScheduledPod pod, PodClass next)
    {
        Count(pod, -1);
        pod.Class = next;
        Count(pod, 1);
    }

    private void CountDependent(ScheduledPod pod, int change)
    {
        if (pod.OwnerPodUid is not { } uid) return;
        var count = _dependentCounts.GetValueOrDefault(uid) + change;
        if (count == 0) _dependentCounts.Remove(uid);
        else _dependentCounts[uid] = count;
    }

    private void Count(ScheduledPod pod, int change)
    {
        Turns.CountPending(pod, change);
        if (pod.Gang is not null) GroupedCount += change;
        var count = _classes.GetValueOrDefault(pod.Class) + change;
        if (count == 0) _classes.Remove(pod.Class);
        else _classes[pod.Class] = count;
    }
}

/// <param name="Sequence">The <see cref="ClusterState.PlacementCount"/> after it.</param>
internal readonly record struct PodPlacement(long Sequence, ScheduledPod Pod, int Row);
