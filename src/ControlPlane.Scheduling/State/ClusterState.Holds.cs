using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Scheduling.State;

// Stores what is held for work that has not started. The directory Holds has the rules.
internal sealed partial class ClusterState
{
    public TaskNominations Nominations { get; }

    public VacatedCapacity Vacated { get; }

    /// <summary>The pods of the current reservation. See <see cref="ScheduledPod.IsReserving"/>.</summary>
    public IReadOnlyCollection<ScheduledPod> Reserving => _notRunning.Reserving;

    /// <summary>All pods that are <see cref="ScheduledPod.IsPending"/>.</summary>
    public IEnumerable<ScheduledPod> Pending => Waiting.Concat(Reserving);

    /// <summary>Holds resources for a pending pod on a node that other pods must leave first.</summary>
    /// <param name="isReserving">See <see cref="ScheduledPod.IsReserving"/>.</param>
    public void Nominate(ScheduledPod pod, int row, bool isReserving = false)
    {
        pod.IsReserving = isReserving;
        Move(pod, SchedulingPhase.Nominated, Nodes.AttributesOf(row)!.Name);
        pod.Unit.Gang?.AddHeld(pod);
    }

    /// <summary>Assumes a nominated pod on its node, for binding.</summary>
    public void Promote(ScheduledPod pod)
    {
        Move(pod, SchedulingPhase.Assumed, pod.NodeName);
        pod.Queue.Turns.OnStarted(pod);
        Placer.ChoosePorts(pod);
    }

    /// <summary>Frees what a pod holds, and returns it to its queue.</summary>
    public void Release(ScheduledPod pod) => Move(pod, SchedulingPhase.Waiting, null);

    /// <summary>Sets <see cref="ScheduledPod.IsVacated"/>, and lets other pods use the pod's claims.</summary>
    public void MarkVacated(ScheduledPod pod)
    {
        pod.IsVacated = true;
        _holdersVersion++;
        UpdateNotRunning(pod);
        Volumes?.SetNode(pod.Pod.As<Pod>(), null);
    }

    /// <summary>Updates <see cref="TurnOrder.Reserved"/>. Call it before a round.</summary>
    public void RefreshTurns()
    {
        var queue = Reserving.FirstOrDefault()?.Queue.Node;
        Queues.Tree.Turns.Reserved = queue is null ? null : (queue, ScheduledPod.RequestsOf(Reserving));
    }
}
