using ControlPlane.Placement.Columns;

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
    private bool _resetsVersions = true;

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

    /// <summary>Takes a pod's resources out of its queue's usage, and changes nothing else.</summary>
    public void Uncharge(ScheduledPod pod)
    {
        if (pod.Queue.Node is not { } queue) return;
        state.Queues.Tree.Release(queue, pod.Class.Requests);
        OnDiscard(() => state.Queues.Tree.Allocate(queue, pod.Class.Requests));
    }

    /// <summary>Makes rounds skip a node, by taking its free pod slots.</summary>
    public void Close(int row)
    {
        var slots = new ResourceAmount(NodeTable.PodsResource, state.Nodes.FreeOf(row, NodeTable.PodsResource));
        state.Nodes.Allocate(row, [slots]);
        OnDiscard(() => state.Nodes.Release(row, [slots]));

        // What has not fit meanwhile must be tried again.
        KeepVersions();
    }

    /// <summary>Makes <see cref="Discard"/> count as a change, which invalidates the caches.</summary>
    public void KeepVersions() => _resetsVersions = false;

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
        if (_resetsVersions) state.Checkpoint = _checkpoint;
    }
}
