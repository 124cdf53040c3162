using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>
/// Adopts the nominations of an earlier leader, so that the victims' replacements cannot take what they free.
/// </summary>
internal sealed class StoredNominations(ClusterState state)
{
    public void Restore()
    {
        foreach (var pod in state.Waiting.Where(pod => RestorableRowOf(pod) != BestFit.None).ToList())
        {
            if (pod.Phase != SchedulingPhase.Waiting) continue;
            if (pod.Unit.Gang is not { } gang) TryRestore(pod);
            else if (gang.IsReady && gang.InitialPods(one => RestorableRowOf(one) != BestFit.None) is var (pods, _)
                && !pods.TrueForAll(TryRestore))
            {
                gang.Held.ToList().ForEach(state.Release);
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
}
