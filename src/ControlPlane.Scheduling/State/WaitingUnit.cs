using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Gangs;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>What starts at once with a pod: its gang, or the pod alone. Valid until the state changes.</summary>
internal readonly struct WaitingUnit(ScheduledPod pod)
{
    /// <summary>Null if the pod starts alone, as do the later members of a gang that has started.</summary>
    public Gang? Gang { get; } = pod.Gang?.StartsWith;

    public bool IsGang => Gang is not null;

    /// <summary>The same object for all of its pods.</summary>
    public object Identity => (object?)Gang ?? pod;

    public int MinCount => Gang?.MinCount ?? 1;

    /// <summary>False for a gang that lacks members, or holds capacity already.</summary>
    public bool IsReady => Gang?.IsReady != false;

    /// <summary>Whether it is ready, and takes this pod's place in the queue.</summary>
    public bool IsLedByPod => Gang is null || (Gang.First == pod && Gang.IsReady);

    /// <summary>The sequence number of its last reservation, or 0 if it has had none.</summary>
    public long LastReservation => Gang?.LastReservation ?? pod.LastReservation;

    /// <summary>Returns the pods with which it can start, or null if too few of a gang's fit any node.</summary>
    public (List<ScheduledPod> Pods, GangShape Shape)? InitialPods(NodeTable nodes) =>
        Gang is null ? ([pod], new GangShape(1, null)) : Gang.InitialPods(one => one.Class.FitsEmptyNode(nodes));

    /// <summary>Returns whether it would fit if no pod held resources. Inter-pod rules count as they are.</summary>
    public bool FitsEmptyNodes(NodeTable nodes)
    {
        if (Gang is null) return pod.Class.FitsEmptyNode(nodes);
        if (InitialPods(nodes) is not var (pods, shape)) return false;
        var classes = pods.ConvertAll(one => one.Class);
        return !GangReservationPlanner.Choose(nodes, classes, shape, static (_, _) => 0).IsEmpty;
    }

    public override string ToString() => Gang?.ToString() ?? $"pod \"{pod.Pod.Name}\"";
}
