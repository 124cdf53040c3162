using ControlPlane.Placement.Columns;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>Places the pods that may use held capacity although they could not preempt its owner.</summary>
internal sealed class HoldGuests(ClusterState state)
{
    // A move loses what the reservation has collected on a node, so endless rollouts would starve its holder.
    private const int MovesMax = 2;

    // The replacements that were placed on the capacity of the current reservation.
    private readonly List<ScheduledPod> _replacements = [];
    private int _moveCount;
    private long _replacementsTriedAt = -1;
    private long _backfillTriedAt = -1;

    /// <summary>Whether a reserved node has a replacement, and is too small for the holder beside services.</summary>
    public bool BlockHolder => _replacements.Exists(pod => pod.NodeName is { } node && IsBlocked(node));

    /// <param name="isMove">Whether the same holder has moved to other nodes, because of replacements.</param>
    public void OnReserved(bool isMove)
    {
        _moveCount = isMove ? _moveCount + 1 : 0;
        _replacements.Clear();
    }

    /// <summary>Lets a StatefulSet's new pod choose first, once its predecessor's capacity is freed.</summary>
    /// <returns>Null if none was placed.</returns>
    public List<ScheduledPod>? PlaceSuccessor(int placementsMax)
    {
        while (state.Vacated.FreeForSuccessor() is { } successor)
        {
            if (state.Placer.PlaceOnly([successor], 1) is [_] placed) return placed;
            if (PlaceReplacements(placementsMax) is { } onReserved) return onReserved;
        }

        return null;
    }

    /// <summary>Places replacements, on unreserved capacity if they fit there. Call it before a round.</summary>
    /// <returns>Null if none was placed.</returns>
    public List<ScheduledPod>? PlaceReplacements(int placementsMax)
    {
        if (state.Reserving.Count == 0 || _replacementsTriedAt == state.Version) return null;
        var services = new RunningServices(state);
        var pods = state.Waiting.Where(pod => services.IsReplacement(pod) && IsSingle(pod)).ToList();
        if (state.Placer.PlaceOnly(pods, placementsMax) is [_, ..] unreserved) return unreserved;

        if (_moveCount >= MovesMax) pods.RemoveAll(pod => !RunningServices.IsDaemon(pod) && !services.IsDown(pod));
        var placed = PlaceOnReserved(pods, placementsMax);
        _replacements.RemoveAll(pod => pod.NodeName is null);
        if (placed is null) _replacementsTriedAt = state.Version;
        else _replacements.AddRange(placed);
        return placed;
    }

    /// <summary>Places pods whose limits end before the holder can start. Call it once rounds place nothing.</summary>
    /// <returns>Null if none was placed.</returns>
    public List<ScheduledPod>? Backfill(int placementsMax)
    {
        if (state.Reserving.Count == 0 || _backfillTriedAt == state.Version) return null;
        if (new CapacityForecast(state).StartOfHolder() is not { } start) return null;
        var pods = state.Waiting.Where(pod => MayBackfill(pod, start) && IsSingle(pod));
        var placed = PlaceOnReserved([.. pods], placementsMax);
        if (placed is null) _backfillTriedAt = state.Version;
        return placed;
    }

    private static bool IsSingle(ScheduledPod pod) => !pod.Unit.IsGang && pod.Queue.Node is not null;

    private bool MayBackfill(ScheduledPod pod, DateTimeOffset holderStart) =>
        TimeLimits.EndOf(pod, state.Usage.Now) <= holderStart;

    private List<ScheduledPod>? PlaceOnReserved(List<ScheduledPod> pods, int placementsMax)
    {
        var blocked = pods.DistinctBy(pod => (pod.Queue, pod.Class)).Where(MayBeBlocked)
            .Select(pod => pod.Class).ToHashSet();
        if (blocked.Count == 0) return null;
        var trial = new Trial(state);
        PodHold.Lift(state, trial, state.Reserving);
        var placed = state.Placer.PlaceOnly(pods.FindAll(pod => blocked.Contains(pod.Class)), placementsMax);
        trial.Discard();

        // Their marks refer to a version of the table that has been undone, and whose number will be used again.
        foreach (var wanted in blocked) wanted.ClearUnschedulable();
        return placed.Count == 0 ? null : placed;
    }

    private bool MayBeBlocked(ScheduledPod pod)
    {
        var limited = state.Queues.Tree.FindExceededLimit(pod.Queue.Node!, pod.Class.Requests)?.Queue;
        return limited?.Contains(state.Reserving.First().Queue.Node) ?? ReservedCapacity.Blocks(state, pod);
    }

    private bool IsBlocked(string nodeName)
    {
        var row = state.Nodes.RowOf(nodeName);
        var pods = state.PodsOn(nodeName);
        var leaving = pods.Where(pod => !pod.IsReserving && (!pod.IsService || pod.IsTerminating)).ToList();
        return row >= 0 && pods.Where(pod => pod.IsReserving).SelectMany(pod => pod.Class.Requests).Any(StaysShort);

        bool StaysShort(ResourceAmount request) => request.Amount > 0 && state.Nodes.FreeOf(row, request.Resource)
            + leaving.Sum(pod => (double)NodeTable.AmountOf(pod.Class.Requests, request.Resource)) < 0;
    }
}
