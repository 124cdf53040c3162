using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// Keeps a queue's new pods from displacing its own borrowers (ADR 135). A borrower that fits the node's regular
/// capacity is promoted to it. Otherwise the new pod goes to another node, or is held back.
/// </summary>
internal sealed class BorrowerPromotion(ClusterState state, RoundPlacer placer)
{
    // The pods that fit only where they would displace a borrower. Rounds skip them until capacity is freed.
    private readonly Dictionary<(PodQueue Queue, PodClass Class), HoldBack> _heldBack = [];
    private long _availabilityVersion;

    /// <summary>Lets all pods be tried again if capacity was freed since the last <see cref="AfterRounds"/>.</summary>
    public void BeforeRounds()
    {
        if (_availabilityVersion != state.Nodes.AvailabilityVersion) _heldBack.Clear();
    }

    /// <summary>Keeps pods held back, although taking placements back has counted as freeing capacity.</summary>
    public void AfterRounds() => _availabilityVersion = state.Nodes.AvailabilityVersion;

    /// <summary>Lets all pods be tried again if one is held back on this node, which may lend more now.</summary>
    public void OnReport(string nodeName)
    {
        if (_heldBack.Values.Any(hold => hold.NodeName == nodeName)) _heldBack.Clear();
    }

    public bool HoldsBack(PodQueue queue, PodClass wanted) => _heldBack.ContainsKey((queue, wanted));

    /// <summary>Returns a node whose borrower holds a pending pod back, or null.</summary>
    public string? FindBlockingNode(ScheduledPod pod)
    {
        if (pod.Gang is not null || !_heldBack.TryGetValue((pod.Queue, pod.Class), out var hold)) return null;
        return pod.Priority <= hold.Priority ? hold.NodeName : null;
    }

    /// <summary>Returns whether <see cref="Protect"/> would take back a pending pod's placement on a row.</summary>
    public bool WouldDisplace(ScheduledPod pod, int row)
    {
        if (!state.Queues.Tree.HasRevocableUsage) return false;
        var trial = new Trial(state);
        trial.Nominate(pod, row);
        var displaces = state.Revocable.DisplacedBy(pod).Count > 0;
        trial.Discard();
        return displaces;
    }

    /// <summary>Takes back the placements that would displace a borrower.</summary>
    /// <param name="placed">Pods that are about to be bound. Those that return to pending are removed.</param>
    /// <returns>Whether any was taken back, so that another round may place more.</returns>
    public bool Protect(List<ScheduledPod> placed)
    {
        if (!state.Queues.Tree.HasRevocableUsage) return false;
        var takenBack = new List<(ScheduledPod Pod, string NodeName)>();
        var hasPromoted = false;
        // The last in its queue's order yields first. A gang cannot give up one of its pods.
        for (var index = placed.Count - 1; index >= 0; index--)
        {
            var pod = placed[index];
            if (pod.Gang is not null || pod.HasPreempted || pod.Class.IsRevocable) continue;
            if (state.Revocable.DisplacedBy(pod) is not [_, ..] borrowers) continue;
            takenBack.Add((pod, pod.NodeName!));
            state.Release(pod);
            hasPromoted |= TryPromote(borrowers);
        }

        if (takenBack.Count == 0) return false;
        placed.RemoveAll(pod => pod.Phase == SchedulingPhase.Waiting);
        // A promotion changes where the pods fit, so the next round decides again.
        if (hasPromoted) return true;
        foreach (var alike in takenBack.GroupBy(one => (one.Pod.Queue, one.Pod.Class, one.Pod.Priority)))
        {
            var pods = new Queue<ScheduledPod>(alike.Select(one => one.Pod).Order(ScheduledPod.QueueOrder));
            PlaceElsewhere(pods, [.. alike.Select(one => one.NodeName).Distinct()], placed);
        }

        return true;
    }

    /// <summary>Promotes the first of a node's borrowers that fits its regular capacity.</summary>
    private bool TryPromote(List<ScheduledPod> borrowers)
    {
        var nodes = state.Nodes;
        var row = nodes.RowOf(borrowers[0].NodeName!);
        if (borrowers.Find(borrower => borrower.Class.Requests.All(Fits)) is not { } fitting) return false;
        state.PromoteBorrower(fitting);
        _heldBack.Clear();
        return true;

        // It already holds its other resources.
        bool Fits(ResourceAmount request) => !nodes.IsRevocable(request.Resource) || request.Amount == 0
            || nodes.FreeOf(row, nodes.RegularOf(request.Resource)) >= request.Amount;
    }

    /// <summary>Places alike pods on other nodes than the given ones, and holds them back if none is left.</summary>
    private void PlaceElsewhere(Queue<ScheduledPod> pods, List<string> nodeNames, List<ScheduledPod> placed)
    {
        var trial = new Trial(state);
        foreach (var name in nodeNames) trial.Close(state.Nodes.RowOf(name));
        while (pods.TryPeek(out var pod))
        {
            if (placer.PlaceUnit([pod]).Count == 0)
            {
                _heldBack[(pod.Queue, pod.Class)] = new HoldBack(pod.Priority, nodeNames[0]);
                break;
            }

            var borrowers = state.Revocable.DisplacedBy(pod);
            if (borrowers.Count == 0)
            {
                placed.Add(pods.Dequeue());
                continue;
            }

            state.Release(pod);
            if (TryPromote(borrowers)) break;
            trial.Close(state.Nodes.RowOf(borrowers[0].NodeName!));
        }

        trial.Discard();
    }

    /// <param name="Priority">The highest priority that it applies to.</param>
    private readonly record struct HoldBack(int Priority, string NodeName);
}
