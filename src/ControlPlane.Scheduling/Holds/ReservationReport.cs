using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>What users may know of the reservation.</summary>
/// <param name="PodUid">The first of its pods, by which the next leader restores it.</param>
/// <param name="Collected">The part of <paramref name="Requested"/> that no other pod occupies.</param>
internal sealed record ReservationReport(
    string PodUid, Dictionary<int, Int128> Requested, Dictionary<int, Int128> Collected, DateTimeOffset? StartsBy)
{
    /// <summary>Returns null unless a queue holds the reservation.</summary>
    public static ReservationReport? Of(ClusterState state, string queue)
    {
        if (queue != state.Reserving.FirstOrDefault()?.Queue.Name) return null;
        var requested = ScheduledPod.RequestsOf(state.Reserving)
            .ToDictionary(request => request.Resource, request => (Int128)request.Amount);
        var occupied = ReservedCapacity.UncollectedIn(state);
        var collected = requested.ToDictionary(one => one.Key, one => one.Value - occupied.GetValueOrDefault(one.Key));
        var first = state.Reserving.Min(ScheduledPod.QueueOrder)!;
        return new(first.Pod.Uid, requested, collected, ReservedCapacity.PromisedStartIn(state));
    }

    /// <summary>Names the holder for a pod's message, whose reader may have no access to other namespaces.</summary>
    /// <returns>Null if nothing is reserved.</returns>
    public static string? HolderFor(ClusterState state, ScheduledPod reader)
    {
        if (state.Reserving.FirstOrDefault() is not { } holder) return null;
        var queue = $"queue \"{holder.Queue.Name}\"";
        return holder.Pod.Namespace == reader.Pod.Namespace ? $"{holder.Unit} of {queue}" : queue;
    }

    /// <summary>Returns the pods that hold capacity, and whose status must still say why they wait.</summary>
    public static IEnumerable<ScheduledPod> HoldersToExplain(ClusterState state) =>
        state.Gangs.All.SelectMany(gang => gang.Held).Union(state.Reserving);
}
