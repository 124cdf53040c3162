using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>Nominated pods that have returned to pending for a trial, and can be put back.</summary>
internal sealed class LiftedNominations
{
    private readonly ClusterState _state;
    private readonly (long, long) _checkpoint;
    private readonly List<(ScheduledPod Pod, PodClass Class, int Row, bool IsReserving)> _places;

    private LiftedNominations(ClusterState state, IEnumerable<ScheduledPod> pods)
    {
        _state = state;
        _checkpoint = state.Checkpoint;
        _places = [.. pods.Select(pod => (pod, pod.Class, state.Nodes.RowOf(pod.NodeName!), pod.IsReserving))];
    }

    /// <summary>Returns the pods to pending.</summary>
    public static LiftedNominations Of(ClusterState state, IEnumerable<ScheduledPod> pods)
    {
        var lifted = new LiftedNominations(state, pods);
        foreach (var place in lifted._places) state.Release(place.Pod);
        return lifted;
    }

    /// <summary>Nominates them again, unless a node is gone. All other changes since must have been undone.</summary>
    public void Restore()
    {
        if (_places.Exists(place => place.Row == BestFit.None)) return;
        foreach (var (pod, wanted, row, isReserving) in _places)
        {
            if (pod.Class != wanted) pod.Queue.ChangeClass(pod, wanted);
            _state.Nominate(pod, row, isReserving);
        }

        _state.Checkpoint = _checkpoint;
    }
}
