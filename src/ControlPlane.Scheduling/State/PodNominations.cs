using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>Starts nominated pods and gangs once they fit, on their own nodes or on any that is free first.</summary>
internal sealed class PodNominations(ClusterState state, RoundPlacer placer)
{
    /// <summary>
    /// Returns the nominated single pods that fit now, for binding. Pods whose nomination can no longer succeed return
    /// to pending.
    /// </summary>
    public List<ScheduledPod> PromotePods()
    {
        var ready = new List<ScheduledPod>();
        var nominated = state.InFlight(SchedulingPhase.Nominated);
        if (nominated.Exists(pod => pod.Class.IsRevocable)) state.Revocable.Refresh();
        nominated.RemoveAll(pod => pod.Gang?.SelfAndAncestors.Any(gang => gang.Reserved.Count > 0) == true);
        foreach (var pod in nominated)
        {
            if (!IsPossible(pod)) state.Release(pod);
            else if (FitsItsNode(pod))
            {
                state.Promote(pod);
                ready.Add(pod);
            }
            else if (TryPlaceElsewhere(pod)) ready.Add(pod);
            else if (!pod.IsReserving && !CapacityOf(pod).IsBeingFreed) state.Release(pod);
        }

        state.Promotion.Protect(ready);
        return ready;
    }

    /// <summary>Places the nominated gangs that now fit, and returns their pods for binding.</summary>
    public List<ScheduledPod> PromoteGangs()
    {
        var ready = new List<ScheduledPod>();
        foreach (var gang in state.Gangs.All)
        {
            if (gang.Reserved.Count == 0) continue;
            var isReserving = gang.Reserved[0].IsReserving;
            if (isReserving && gang.IsUnschedulable(state) && gang.IsFullyReserved) continue;
            var pods = gang.Reserved.ToList();
            if (!gang.IsFullyReserved || !pods.TrueForAll(IsPossible)) state.Release(gang);
            else if (pods.TrueForAll(FitsItsNode))
            {
                pods.ForEach(state.Promote);
                ready.AddRange(pods);
            }
            else if (!isReserving && !pods.Exists(pod => CapacityOf(pod).IsBeingFreed)) state.Release(gang);
            else if (!gang.IsUnschedulable(state)) ready.AddRange(PlaceElsewhere(gang));
        }

        return ready;
    }

    /// <summary>
    /// Adopts the nominations of an earlier leader, so that the victims' replacements cannot take what they free.
    /// </summary>
    public void Restore()
    {
        foreach (var pod in state.Waiting.Where(pod => RestorableRowOf(pod) != BestFit.None).ToList())
        {
            if (pod.Phase != SchedulingPhase.Waiting) continue;
            if (pod.Unit.Gang is not { } gang) TryRestore(pod);
            else if (gang.IsReady && gang.InitialPods(one => RestorableRowOf(one) != BestFit.None) is var (pods, _)
                && !pods.TrueForAll(TryRestore))
            {
                state.Release(gang);
            }
        }
    }

    private bool TryRestore(ScheduledPod pod)
    {
        var row = RestorableRowOf(pod);
        if (row == BestFit.None) return false;
        pod.Guarantee = state.GuaranteeOf(pod)?.Name;
        state.Nominate(pod, row);
        return true;
    }

    // Returns the row of the nominated node if the pod fits there once its terminating pods have exited.
    private int RestorableRowOf(ScheduledPod pod)
    {
        if (pod.Queue.Node is null || pod.Pod.As<Pod>().Status.NominatedNodeName is not { } name) return BestFit.None;
        var row = state.Nodes.RowOf(name);
        if (row == BestFit.None || !pod.Class.IsAdmittedBy(state.Nodes, row)) return BestFit.None;
        var leaving = state.PodsOn(name).Where(other => other.IsTerminating).ToList();
        foreach (var (resource, amount) in pod.Class.Requests.Where(request => request.Amount > 0))
        {
            Int128 free = state.Nodes.FreeOf(row, resource);
            foreach (var other in leaving) free += NodeTable.AmountOf(other.Class.Requests, resource);
            if (free < amount) return BestFit.None;
        }

        return row;
    }

    private NominatedCapacity CapacityOf(ScheduledPod pod) =>
        new(state, pod.Class, pod.Queue.Node, pod.NodeName!, pod.IsReserving);

    private bool IsPossible(ScheduledPod pod) => pod.Queue.Node is not null
        && state.Nodes.RowOf(pod.NodeName!) is var row and not BestFit.None && pod.Class.IsAdmittedBy(state.Nodes, row);

    private bool FitsItsNode(ScheduledPod pod)
    {
        var held = CapacityOf(pod);
        pod.Gpus = held.Check(pod.Gpus, out var isFree);
        return isFree && pod.Class.SatisfiesRulesOn(
            state.Nodes.RowOf(pod.NodeName!), [pod.Class, .. held.Ignored.Select(other => other.Class)]);
    }

    // A victim can take an hour to exit, and another node can become free meanwhile.
    private bool TryPlaceElsewhere(ScheduledPod pod)
    {
        var queue = pod.Queue.Node!;
        if (pod.Class.IsRevocable || state.Queues.Tree.FindOverLimit(queue, pod.Class.Requests) is not null
            || !pod.Class.FitsSomeNode(state.Nodes))
        {
            return false;
        }

        if (WouldJoinReplica(pod)) return false;
        var trial = new Trial(state);
        trial.Lift([pod]);
        if (placer.Place([new QueueBacklog(queue, [pod.Class])], [[pod]], 1).Count > 0)
        {
            trial.Commit();
            return true;
        }

        trial.Discard();
        pod.Class.MarkUnschedulable(state.Nodes);
        return false;
    }

    // The first victim to exit can free enough for all replicas, whose own victims would then have stopped in vain.
    private bool WouldJoinReplica(ScheduledPod pod)
    {
        if (!state.Features.RefinesVictims || pod.IsReserving) return false;
        if (pod.Class.Affinity.Replicas is not { } replicas) return false;
        return state.Preview(pod.Class) is var row and not BestFit.None && replicas.IsOn(row);
    }

    private List<ScheduledPod> PlaceElsewhere(Gang gang)
    {
        var queue = gang.Reserved[0].Queue.Node!;
        var trial = new Trial(state);
        trial.Lift(gang.Reserved);
        if (!gang.IsReady || gang.InitialPods(pod => pod.Class.FitsEmptyNode(state.Nodes)) is not var (pods, shape))
        {
            trial.Commit();
            return [];
        }

        var line = new QueueBacklog(queue, [.. pods.Select(pod => pod.Class)])
        {
            Gangs = new Dictionary<int, GangShape> { [0] = shape },
        };
        var placed = placer.Place([line], [pods], pods.Count);
        if (gang.HasStarted)
        {
            trial.Commit();
            return placed;
        }

        trial.Discard();
        gang.MarkUnschedulable(state);
        return placed;
    }
}
