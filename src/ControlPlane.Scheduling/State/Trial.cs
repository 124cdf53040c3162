using ControlPlane.Scheduler.Kernels;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// Changes to the state that end with <see cref="Commit"/> or <see cref="Discard"/>. Trials can be nested, and must
/// then be discarded from the innermost.
/// </summary>
internal sealed class Trial(ClusterState state)
{
    private readonly (long, long) _checkpoint = state.Checkpoint;
    private List<Action>? _undo;
    private Action? _onCommit;
    private bool _isReversible = true;

    /// <summary>Returns nominated pods to pending. If the node of one is gone, they stay pending for good.</summary>
    public void Lift(IEnumerable<ScheduledPod> pods)
    {
        var places = pods.Select(pod => (Pod: pod, pod.Class, Row: state.Nodes.RowOf(pod.NodeName!), pod.IsReserving))
            .ToList();
        foreach (var place in places) state.Release(place.Pod);
        if (places.Exists(place => place.Row == BestFit.None)) _isReversible = false;
        else OnDiscard(NominateAgain);

        void NominateAgain()
        {
            foreach (var (pod, wanted, row, isReserving) in places)
            {
                if (pod.Class != wanted) pod.Queue.ChangeClass(pod, wanted);
                state.Nominate(pod, row, isReserving);
            }
        }
    }

    public void Nominate(ScheduledPod pod, int row)
    {
        state.Nominate(pod, row);
        OnDiscard(() => state.Release(pod));
    }

    public void MarkVictim(ScheduledPod pod)
    {
        state.SetVictim(pod, true);
        OnDiscard(() => state.SetVictim(pod, false));
    }

    public void Rescind(HeldOffer offer)
    {
        state.Offers.End(offer, OfferEnd.Rescinded);
        OnDiscard(() => state.Offers.Reinstate(offer));
    }

    /// <summary>Frees a pod's resources in its node's row, and changes nothing else.</summary>
    public void Deallocate(ScheduledPod pod, int row)
    {
        state.Nodes.Release(row, pod.Class.Requests, pod.Gpus);
        OnDiscard(() => state.Nodes.Allocate(row, pod.Class.Requests, pod.Gpus));
    }

    /// <summary>Registers how to undo a change that the caller has made.</summary>
    public void OnDiscard(Action undo) => (_undo ??= []).Add(undo);

    /// <summary>Postpones a change that cannot be undone.</summary>
    public void OnCommit(Action change) => _onCommit += change;

    public void Commit() => _onCommit?.Invoke();

    /// <summary>
    /// Undoes its changes, last first, and resets the versions, so that the trial invalidates no cache. Pods that a
    /// round has placed meanwhile stay.
    /// </summary>
    public void Discard()
    {
        for (var index = (_undo?.Count ?? 0) - 1; index >= 0; index--) _undo![index]();
        if (_isReversible) state.Checkpoint = _checkpoint;
    }
}
