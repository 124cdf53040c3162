using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

// Keeps the class of each pod up to date.
internal sealed partial class ClusterState
{
    private void RefreshClasses()
    {
        var neighbors = _classes.AffinityTerms;
        if (_classes.IsStale || neighbors.Count + Nodes.TopologyCount > _selectionsMax)
        {
            _classes.Clear();
            _podsByLabel.Clear();
            Nodes.ClearTopologies();
            foreach (var pod in _pods.Values) Reclassify(pod);
            _selectionsMax = (2 * (neighbors.Count + Nodes.TopologyCount)) + SpareSelectionsMax;
        }

        neighbors.RefreshExemptions();
        while (neighbors.HasChanged)
        {
            foreach (var pod in neighbors.DrainAffected(_podsByLabel)) Reclassify(pod);
        }
    }

    /// <summary>Recomputes a pod's scheduling class.</summary>
    private void Reclassify(ScheduledPod pod)
    {
        var next = ClassOf(pod.Pod.As<Pod>());
        if (pod.NodeName is null)
        {
            if (pod.Phase == SchedulingPhase.Waiting) pod.Queue.ChangeClass(pod, next);
            else pod.Class = next;
            return;
        }

        // The mark is stored with the binding.
        if (pod.Class.IsRevocable && !pod.Pod.As<Pod>().IsBound) next = next.AsRevocable(Nodes);
        if (pod.IsPromotedBorrower) next = next.Regular ?? next;
        // Once a pod has a node, only its requests and the selections that match it are relevant.
        if (!next.Affinity.Sets.SequenceEqual(pod.Class.Affinity.Sets)
            || !next.Requests.SequenceEqual(pod.Class.Requests) || next.IsRevocable != pod.Class.IsRevocable)
        {
            Reallocate(pod, next);
        }
    }

    /// <summary>Changes the class of a pod that has a node.</summary>
    private void Reallocate(ScheduledPod pod, PodClass next)
    {
        var row = Nodes.RowOf(pod.NodeName!);
        if (row != BestFit.None) pod.Deallocate(Nodes, row);
        if (pod.Queue.Node is { } queue)
        {
            Queues.Tree.Release(queue, pod.Class.Requests);
            Queues.Tree.Allocate(queue, next.Requests);
        }

        pod.Queue.Turns.CountHeld(pod, -1);
        pod.Class = next;
        pod.Queue.Turns.CountHeld(pod, 1);
        if (row != BestFit.None) pod.Allocate(Nodes, row);
        UpdateNotRunning(pod);
    }

    private void UpdateVolumeConstraints(ScheduledPod waiting)
    {
        var pod = waiting.Pod.As<Pod>();
        if (VolumeConstraints.HasClaims(pod)) waiting.Queue.ChangeClass(waiting, ClassOf(pod));
    }
}
