using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Scheduling.State;

/// <summary>The pods that hold resources but do not count when preemption compares what queues run.</summary>
internal sealed class NotRunningPods(QueueMap queues)
{
    private readonly HashSet<ScheduledPod> _terminating = [];
    private readonly HashSet<ScheduledPod> _reserving = [];
    private readonly Dictionary<ScheduledPod, Charge> _counted = [];
    private QueueTree _tree = queues.Tree;

    public IReadOnlyCollection<ScheduledPod> Terminating => _terminating;

    public IReadOnlyCollection<ScheduledPod> Reserving => _reserving;

    /// <summary>Applies a change to a pod's node, class or termination.</summary>
    /// <returns>Whether it has started or stopped terminating.</returns>
    public bool Update(ScheduledPod pod)
    {
        var isTerminating = pod.NodeName is not null && pod.IsTerminating;
        if (pod.IsReserving) _reserving.Add(pod);
        else _reserving.Remove(pod);
        if (_counted.Remove(pod, out var old)) _tree.CountNotRunning(old.Queue, old.NodeName, old.Requests, -1);
        if (isTerminating || pod.IsReserving) Count(pod);
        return isTerminating ? _terminating.Add(pod) : _terminating.Remove(pod);
    }

    /// <summary>Counts the pods again if the queue tree was rebuilt.</summary>
    public void Refresh()
    {
        if (_tree == queues.Tree) return;
        _tree = queues.Tree;
        _counted.Clear();
        foreach (var pod in _terminating.Union(_reserving)) Count(pod);
    }

    private void Count(ScheduledPod pod)
    {
        if (pod.Queue.Node is not { } queue) return;
        _counted.Add(pod, new(queue, pod.NodeName!, pod.Class.Requests));
        _tree.CountNotRunning(queue, pod.NodeName!, pod.Class.Requests, 1);
    }

    private sealed record Charge(QueueNode Queue, string NodeName, ImmutableArray<ResourceAmount> Requests);
}
