using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>
/// The hold of a pod or a gang: a nomination, which waits for its victims, or the reservation, which has none.
/// </summary>
/// <param name="pods">A copy of its nominated pods.</param>
/// <param name="gang">Null if it is one pod that starts alone.</param>
internal sealed class PodHold(ClusterState state, List<ScheduledPod> pods, Gang? gang = null) : Hold
{
    private readonly bool _isReservation = pods[0].IsReserving;
    private bool? _canBecomeFree;

    /// <summary>The pods to bind, once it has started.</summary>
    public List<ScheduledPod> Started { get; private set; } = [];

    protected override bool IsPossible => gang?.IsFullyHeld != false && pods.TrueForAll(IsAdmitted);

    // Cached, because a gang that has tried other nodes may no longer be nominated.
    protected override bool CanBecomeFree =>
        _canBecomeFree ??= _isReservation || pods.Exists(pod => CapacityOf(pod).IsBeingFreed);

    /// <summary>Returns how a victim search sees a nominated pod.</summary>
    public static HolderKind KindOf(ScheduledPod pod) =>
        pod.IsReserving ? HolderKind.Reservation : HolderKind.Nomination;

    /// <summary>Releases nominated pods for a trial. If the node of one is gone, they stay pending for good.</summary>
    public static void Lift(ClusterState state, Trial trial, IEnumerable<ScheduledPod> pods)
    {
        var places = pods.Select(pod => (Pod: pod, pod.Class, Row: state.Nodes.RowOf(pod.NodeName!), pod.IsReserving))
            .ToList();
        foreach (var place in places) state.Release(place.Pod);
        if (places.Exists(place => place.Row == BestFit.None)) trial.KeepVersions();
        else trial.OnDiscard(NominateAgain);

        void NominateAgain()
        {
            foreach (var (pod, wanted, row, isReserving) in places)
            {
                if (pod.Class != wanted) pod.Queue.ChangeClass(pod, wanted);
                state.Nominate(pod, row, isReserving);
            }
        }
    }

    public override void Release() => pods.ForEach(state.Release);

    protected override bool TryStartInPlace()
    {
        if (!pods.TrueForAll(FitsItsNode)) return false;
        pods.ForEach(state.Promote);
        Started = pods;
        return true;
    }

    protected override bool TryStartElsewhere()
    {
        if (!MayMove()) return false;
        var trial = new Trial(state);
        Lift(state, trial, pods);
        if (PlaceLifted() is not { } placed)
        {
            trial.Commit();
            return false;
        }

        if (placed.Count > 0)
        {
            trial.Commit();
            Started = placed;
            return true;
        }

        trial.Discard();
        if (gang is null) pods[0].Class.MarkUnschedulable(state.Nodes);
        else gang.MarkUnschedulable(state);
        return false;
    }

    private bool MayMove()
    {
        // A gang that is released takes its turn in the next round.
        if (gang is not null) return CanBecomeFree && !gang.IsUnschedulable(state);
        var pod = pods[0];
        if (pod.Class.IsRevocable) return false;
        if (state.Queues.Tree.FindOverLimit(pod.Queue.Node!, pod.Class.Requests) is not null) return false;
        return pod.Class.FitsSomeNode(state.Nodes) && !WouldJoinReplica(pod);
    }

    // Returns null for a gang that can no longer start anywhere.
    private List<ScheduledPod>? PlaceLifted()
    {
        if (gang is null) return state.Placer.PlaceUnit(pods);
        if (!gang.IsReady) return null;
        if (gang.InitialPods(pod => pod.Class.FitsEmptyNode(state.Nodes)) is not var (initial, shape)) return null;
        return state.Placer.PlaceUnit(initial, shape);
    }

    // The first victim to exit can free enough for all replicas, whose own victims would then have stopped in vain.
    private bool WouldJoinReplica(ScheduledPod pod)
    {
        if (_isReservation) return false;
        if (pod.Class.Affinity.Replicas is not { } replicas) return false;
        return state.Preview(pod.Class) is var row and not BestFit.None && replicas.IsOn(row);
    }

    private NominatedCapacity CapacityOf(ScheduledPod pod) =>
        new(state, pod.Class, pod.Queue.Node, pod.NodeName!, _isReservation);

    private bool IsAdmitted(ScheduledPod pod) => pod.Queue.Node is not null
        && state.Nodes.RowOf(pod.NodeName!) is var row and not BestFit.None && pod.Class.IsAdmittedBy(state.Nodes, row);

    private bool FitsItsNode(ScheduledPod pod)
    {
        var held = CapacityOf(pod);
        pod.Gpus = held.Check(pod.Gpus, out var isFree);
        return isFree && pod.Class.SatisfiesRulesOn(
            state.Nodes.RowOf(pod.NodeName!), [pod.Class, .. held.Ignored.Select(other => other.Class)]);
    }
}
